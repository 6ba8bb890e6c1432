package admin

import (
	"cmp"
	"context"

	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// FsckProgress reports how far a check is.
type FsckProgress struct {
	Step string // what is being checked
	Done uint64 // in the step's own units
}

// FsckProblem is one inconsistency of the file system.
type FsckProblem struct {
	Kind, Path, Text string
	Ino              uint64
}

// FsckReport is the result of a check.
type FsckReport struct {
	Address  string // of the node that was checked
	Index    uint64 // the log index of the snapshot, or at which the node was held
	Problems []FsckProblem
	Omitted  uint64 // further problems that are not listed
	Text     string // the whole report, for people
	// HeldBecause says why no snapshot could be taken. It is nil if a snapshot was checked.
	HeldBecause error
	// Repairs are the changes that dfs fsck --repair would make first. A held replica proposes none.
	Repairs []fsck.Repair
	// Skipped names the parts of the pool that could not be checked.
	Skipped []string
	// PoolRecovered says that the pool frees nothing, because of dfs node recover.
	PoolRecovered bool
	// Losses has every file that lacks data, also beyond Problems.
	Losses []fsck.Loss
	// LossesOmitted is always false.
	LossesOmitted bool
}

// Err returns an error of KindCorrupt if the check found problems, else nil.
func (r *FsckReport) Err() error {
	if n := uint64(len(r.Problems)) + r.Omitted; n > 0 {
		return errors.New(errors.KindCorrupt, "the file system has %d problems", n)
	}
	return nil
}

// Fsck checks the file system on one replica. It takes a temporary snapshot for that. If it cannot, the replica is held
// at its log index meanwhile, which limits the check in time. An empty node picks a follower. Problems are in the report
// and are no error.
func (c *Client) Fsck(ctx context.Context, node string, progress func(FsckProgress)) (*FsckReport, error) {
	return c.fsck(ctx, node, progress, func(*Status, *FsckReport) error { return nil })
}

// fsck calls confirm with the report of a snapshot, before that snapshot is removed.
func (c *Client) fsck(ctx context.Context, node string, progress func(FsckProgress),
	confirm func(*Status, *FsckReport) error) (*FsckReport, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	addr, err := status.checkable(node)
	if err != nil {
		return nil, err
	}
	heldBecause := errors.New(errors.KindUnavailable, "the cluster has no leader")
	if status.Leader != nil {
		var taken Snapshot
		var release func()
		if taken, release, heldBecause = c.TemporarySnapshot(ctx, "fsck"); heldBecause == nil {
			defer release()
			result, err := c.fsckAt(ctx, addr, taken.Index, progress)
			if err == nil {
				err = confirm(status, result)
			}
			if err != nil {
				return nil, err
			}
			return result, nil
		}
	}
	result, err := c.fsckAt(ctx, addr, 0, progress)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "%w (no snapshot could be taken for the check: %v)", err, heldBecause)
	}
	result.HeldBecause = heldBecause
	return result, nil
}

// FsckSnapshot is Fsck of an existing snapshot.
func (c *Client) FsckSnapshot(ctx context.Context, node, snapshot string, progress func(FsckProgress)) (*FsckReport, error) {
	s, err := c.findSnapshot(ctx, snapshot)
	if err != nil {
		return nil, err
	}
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	addr, err := status.checkable(node)
	if err != nil {
		return nil, err
	}
	return c.fsckAt(ctx, addr, s.Index, progress)
}

// fsckAt has the node at addr check a snapshot, or hold itself if view is 0.
func (c *Client) fsckAt(ctx context.Context, addr string, view uint64, progress func(FsckProgress)) (*FsckReport, error) {
	conn, err := c.cluster.Conn(addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := filepb.NewCheckerClient(conn).Fsck(ctx, &filepb.FsckRequest{View: view, Losses: true})
	if err != nil {
		return nil, err
	}
	var losses []fsck.Loss
	for {
		m, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		if len(m.GetLosses()) > 0 {
			losses = appendLosses(losses, m.GetLosses())
			continue
		}
		r := m.GetReport()
		if r == nil {
			report(progress, FsckProgress{Step: m.GetStep(), Done: m.GetDone()})
			continue
		}
		if !r.GetAllLosses() { // a repair would zero files that it cannot name, and a restore would skip them
			return nil, errors.New(errors.KindNotSupported, "the node at %s does not list all files that lack data: upgrade it", addr)
		}
		result := &FsckReport{Address: addr, Index: r.GetIndex(), Omitted: r.GetDropped(), Text: r.GetText(),
			Skipped: r.GetSkipped(), PoolRecovered: r.GetPoolRecovered(), Losses: losses}
		for _, p := range r.GetProblems() {
			result.Problems = append(result.Problems, FsckProblem{Kind: p.GetKind(), Path: p.GetPath(), Text: p.GetText(), Ino: p.GetIno()})
		}
		for _, x := range r.GetRepairs() {
			result.Repairs = append(result.Repairs, fsck.Repair{Action: fsck.Action(x.GetAction()), Ino: x.GetIno(),
				Dir: x.GetDir(), Name: string(x.GetName()), Links: x.GetLinks(), Unreadable: x.GetUnreadable(), Slot: slotOfRepair(x),
				Type: x.GetType(), Unlinked: x.GetUnlinked(), LeadsTo: x.GetLeadsTo(), Writer: x.GetWriter(), Page: x.GetPage()})
		}
		return result, nil
	}
}

// checkable returns the address of the node to check on: the named one, else a follower that is ready, else a follower
// that replays its log, else the leader. A leader refuses to be held unless it is the only voter.
func (s *Status) checkable(node string) (string, error) {
	var leader, replaying string
	for _, n := range s.members.Replying() {
		switch {
		case node != "" && n.ID == node, node == "" && n.Role == "follower" && n.Details.Ready:
			return n.ReachedAt, nil
		case n.Role == "follower" && !n.Details.CatchUp.Active:
			replaying = n.ReachedAt
		case n.Role == "leader":
			leader = n.ReachedAt
		}
	}
	if node != "" {
		return "", noSuchNode(node)
	}
	if leader == "" {
		return "", s.Err()
	}
	return cmp.Or(replaying, leader), nil
}

func noSuchNode(id string) error {
	return errors.New(errors.KindNotExist, "no node %q answers; see dfs status", id)
}
