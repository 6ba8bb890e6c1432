package setup

import (
	"context"
	"slices"
	"time"

	"dfs/admin"
	"dfs/internal/base/retry"
	"dfs/node/storage"
	"dfs/pool/disk"
)

// Await returns when the node, which must be running, leads at its present address, and has reported its disks.
func (a *Adoption) Await(ctx context.Context, progress func(admin.Event)) error {
	client, err := dialAdmin(ctx, a.Config)
	if err != nil {
		return err
	}
	defer client.Close()
	status, err := awaitReplay(ctx, client)
	if err != nil {
		return err
	}
	if isOnlyVoterMoved(status) {
		if _, err := client.MoveNodes(ctx, progress); err != nil {
			return err
		}
	}
	if len(a.Disks) == 0 {
		return nil
	}
	if err := a.AwaitDisks(ctx); err != nil || a.Standby == "" {
		return err
	}
	return a.awaitOpenDisks(ctx, client)
}

// statusSource is the part of admin.Client that awaitReplay uses.
type statusSource interface {
	Status(context.Context) (*admin.Status, error)
	StatusWithLeader(context.Context) (*admin.Status, error)
}

// awaitReplay waits for a leader as long as the node's applied index grows. The node leads only after it has replayed
// the standby's log, which can take longer than the client's timeout.
func awaitReplay(ctx context.Context, client statusSource) (*admin.Status, error) {
	var before uint64
	for {
		status, waitErr := client.StatusWithLeader(ctx)
		if waitErr == nil {
			return status, nil
		}
		status, err := client.Status(ctx)
		if err != nil {
			return nil, waitErr
		}
		var applied uint64
		for _, n := range slices.Concat(status.Nodes, status.Others) {
			applied = max(applied, n.Applied)
		}
		if applied <= before {
			return nil, waitErr
		}
		before = applied
	}
}

// awaitOpenDisks precedes fsck, which would call the data on a disk that is still opening unreachable. After a while, it
// leaves a disk to fsck's report.
func (a *Adoption) awaitOpenDisks(ctx context.Context, client *admin.Client) error {
	isOpening := func(d admin.PoolDisk) bool {
		isFound := slices.ContainsFunc(a.Disks, func(l storage.Location) bool { return l.Found && l.ID.String() == d.ID })
		return isFound && !d.State.Readable()
	}
	hasOpeningDisk := func(n admin.PoolNode) bool { return slices.ContainsFunc(n.Disks, isOpening) }
	for began := time.Now(); time.Since(began) < 2*disk.HangAfter; {
		pool, err := client.PoolStatus(ctx)
		if err != nil || !slices.ContainsFunc(pool.Nodes, hasOpeningDisk) {
			return err
		}
		if err := retry.Sleep(ctx, membersPoll); err != nil {
			return err
		}
	}
	return nil
}

// isOnlyVoterMoved is false beside other voters, where a node at a new address may be a clone of the member.
func isOnlyVoterMoved(s *admin.Status) bool {
	voters := slices.DeleteFunc(slices.Clone(s.Nodes), func(n admin.Node) bool { return !n.Voter })
	return len(voters) == 1 && voters[0].State == admin.StateMoved
}
