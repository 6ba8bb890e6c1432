package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/admin/internal/verdict"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	poolreport "dfs/pool/report"
)

// RemoveNodeWithProgress is RemoveNode with reports about the node's pool disks.
func (c *Client) RemoveNodeWithProgress(ctx context.Context, id string, force bool, progress func(Event)) error {
	status, err := c.statusForRemoval(ctx, id, force)
	if err != nil {
		return err
	}
	if err := c.scrubLastCopies(ctx, status, id, force, progress); err != nil {
		return err
	}
	return c.removeWithDisks(ctx, id, force, progress)
}

// RemoveNodeWithoutScrub is RemoveNodeWithProgress that does not check the copies which remain.
func (c *Client) RemoveNodeWithoutScrub(ctx context.Context, id string, force bool, progress func(Event)) error {
	if _, err := c.statusForRemoval(ctx, id, force); err != nil {
		return err
	}
	return c.removeWithDisks(ctx, id, force, progress)
}

func (c *Client) statusForRemoval(ctx context.Context, id string, force bool) (*Status, error) {
	status, err := c.StatusWithLeader(ctx)
	if err != nil || force {
		return status, err
	}
	return status, checkRemoval(status, id)
}

// scrubLastCopies checks and repairs what a removal leaves without a spare copy, while the leaving node can still help.
// That is the store of a last voter, and the pool if it has no redundancy without the disks of a silent node. A drain
// needs no scrub, because it verifies the data from which it makes its new copies.
func (c *Client) scrubLastCopies(ctx context.Context, status *Status, id string, force bool, progress func(Event)) error {
	voters := status.members.Voters()
	if others := voters.Filter(func(n verdict.Node) bool { return n.ID != id }); len(voters) == 2 && len(others) == 1 {
		report(progress, Event{Step: StepScrubbing, Node: others[0].ID})
		if _, err := c.Scrub(ctx, others[0].ID, nil); err != nil {
			return refuseLastCopy("node "+id, err, "see dfs status")
		}
	}
	pool, err := c.settledPool(ctx)
	if err != nil {
		return err
	}
	leaving := nodeInPool(pool, id)
	if _, hasCopies := copyBytes(leaving); !hasCopies || leaving.Up || pool.Safety.Survives > 0 {
		return nil
	}
	if err := c.checkSilentMayLeave(ctx, leaving, force); err != nil {
		return err
	}
	return c.scrubPool(ctx, pool, "node "+id, progress)
}

// scrubPool checks the disks that work, before a silent node or disk leaves. leaving names that in a refusal.
func (c *Client) scrubPool(ctx context.Context, pool *Pool, leaving string, progress func(Event)) error {
	for _, n := range pool.Nodes {
		if !n.Up || len(n.Disks) == 0 {
			continue
		}
		report(progress, Event{Step: StepScrubbing, Node: n.ID})
		disks, err := c.ScrubDisks(ctx, n)
		if len(disks) == 0 && err != nil {
			return refuseLastCopy(leaving, err, "see dfs status")
		}
		for _, d := range disks {
			switch {
			case d.Bad > d.Repaired:
				return refuseLastCopy(leaving, d.err(), "if it still works, start it, run dfs scrub, and repeat the command")
			case d.Problem != "" && hasReadableCopies(n, d.ID): // the leader knows what a dead disk lacks
				return refuseLastCopy(leaving, d.err(), "see dfs status, and repeat the command")
			}
		}
	}
	return nil
}

func hasReadableCopies(n PoolNode, disk string) bool {
	return slices.ContainsFunc(n.Disks, func(d PoolDisk) bool { return d.ID == disk && d.Segments > 0 && d.State.Readable() })
}

func refuseLastCopy(leaving string, cause error, remedy string) error {
	return refused(errors.KindOf(cause), fmt.Sprintf("%s may have the last good copy of some data (%v)", leaving, cause),
		remedy+"; to remove it anyway, add --no-scrub")
}

// checkSilentMayLeave gives the refusals of leavePool, so that none follows a scrub of hours. It changes nothing.
func (c *Client) checkSilentMayLeave(ctx context.Context, n *PoolNode, force bool) error {
	if err := c.vacateDisks(ctx, n, force, nil); err != nil {
		return err
	}
	_, err := changePool(ctx, c, poolpb.PoolAdminClient.Forget, &poolpb.ForgetRequest{Node: n.ID, CheckOnly: true})
	return err
}

func (c *Client) removeWithDisks(ctx context.Context, id string, force bool, progress func(Event)) error {
	n, err := c.poolNode(ctx, id)
	if err != nil {
		return err
	}
	if n != nil {
		if member, err := c.leavePool(ctx, n, force, progress); err != nil || !member {
			return err
		}
	}
	if err := c.remove(ctx, id); err != nil {
		return err
	}
	report(progress, Event{Step: StepRemoved, Node: id})
	return nil
}

// retireDisks takes care of the pool disks of a member that is being replaced. Those of a lost member stay in the
// table, because they may come back in the new machine.
func (c *Client) retireDisks(ctx context.Context, id string, progress func(Event)) error {
	n, err := c.poolNode(ctx, id)
	switch {
	case n == nil:
	case n.Up:
		err = c.leavePoolForSuccessor(ctx, n, progress)
	case len(n.Disks) > 0:
		report(progress, Event{Step: StepDisksKept, Node: id})
	}
	return err
}

// checkNotRunningHome refuses to replace a node whose disks retireDisks could not drain, because no other node takes shards.
func (c *Client) checkNotRunningHome(ctx context.Context, id string, successor candidate) error {
	pool, err := c.settledPool(ctx)
	if err != nil {
		return err
	}
	if n := nodeInPool(pool, id); pool.Home != id || n == nil || !n.Up {
		return nil
	}
	return refused(errors.KindBusy, "the pool lies on the disks of node "+id+" alone",
		fmt.Sprintf("run %s, give node %s its disks, and move the pool with dfs pool set --across disks --on %[2]s; "+
			"then run dfs node remove --force %s", c.addCommand(successor), successor.id, id))
}

// leavePoolForSuccessor waits a little for room, because a new member can vote before it has reported its disks.
func (c *Client) leavePoolForSuccessor(ctx context.Context, n *PoolNode, progress func(Event)) error {
	const reportWait, pause = 10 * time.Second, 500 * time.Millisecond
	for began := time.Now(); ; {
		_, err := c.leavePool(ctx, n, false, progress)
		roomMayCome := errors.Is(err, errors.KindNoSpace) && time.Since(began) < reportWait
		if !roomMayCome || retry.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// settledPool is PoolStatus, but waits until a new leader knows which nodes run.
func (c *Client) settledPool(ctx context.Context) (*Pool, error) {
	for {
		pool, err := c.PoolStatus(ctx)
		if err != nil || !pool.Settling || len(pool.Nodes) == 0 {
			return pool, err
		}
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return nil, err
		}
	}
}

// poolNode returns nil for a node that has no part in the pool.
func (c *Client) poolNode(ctx context.Context, id string) (*PoolNode, error) {
	pool, err := c.settledPool(ctx)
	if err != nil {
		return nil, err
	}
	return nodeInPool(pool, id), nil
}

// isStorageNode returns false if the leader cannot tell.
func (c *Client) isStorageNode(ctx context.Context, id string) bool {
	pool, err := c.PoolStatus(ctx)
	return err == nil && slices.ContainsFunc(pool.Nodes, func(n PoolNode) bool { return n.Storage && n.ID == id })
}

func nodeInPool(pool *Pool, id string) *PoolNode {
	if i := slices.IndexFunc(pool.Nodes, func(n PoolNode) bool { return n.ID == id }); i >= 0 {
		return &pool.Nodes[i]
	}
	return nil
}

// leavePool takes a node and its disks out of the pool, and reports whether the node is a member too.
func (c *Client) leavePool(ctx context.Context, n *PoolNode, force bool, progress func(Event)) (member bool, err error) {
	status, err := c.StatusWithLeader(ctx)
	if err != nil {
		return false, err
	}
	if err := c.vacateDisks(ctx, n, force, progress); err != nil {
		return false, err
	}
	if _, err := changePool(ctx, c, poolpb.PoolAdminClient.Forget, &poolpb.ForgetRequest{Node: n.ID}); err != nil {
		return false, err
	}
	if status.members.WithID(n.ID) != nil {
		return true, nil
	}
	if n.Storage {
		err := c.Revoke(ctx, n.ID)
		if err != nil && !errors.Is(err, errors.KindNotSupported) && !errors.Is(err, errors.KindNotExist) {
			return false, unfinished(err, "node "+n.ID+" has left the pool", "dfs cert revoke "+n.ID)
		}
	}
	report(progress, Event{Step: StepLeftPool, Node: n.ID})
	return false, nil
}

// vacateDisks drains the disks of a node that runs. For a silent node, it checks that the rest has room to heal.
func (c *Client) vacateDisks(ctx context.Context, n *PoolNode, force bool, progress func(Event)) error {
	own := slices.DeleteFunc(slices.Clone(n.Disks), func(d PoolDisk) bool { return d.State == poolreport.Refused })
	ids, err := diskIDs(own...)
	if _, hasCopies := copyBytes(n); err != nil || !hasCopies || !n.Up && force {
		return err
	}
	_, err = changePool(ctx, c, poolpb.PoolAdminClient.Drain, &poolpb.DrainRequest{Disks: ids, CheckOnly: !n.Up})
	if errors.Is(err, errors.KindNoSpace) {
		return fmt.Errorf("node %s holds pool data: %w\nto leave that data with a copy less instead, stop the node "+
			"and run: dfs node remove --force -c %s %[1]s", n.ID, err, c.seedList())
	}
	if err != nil || !n.Up {
		return err
	}
	return unfinished(c.awaitDrained(ctx, n.ID, progress), "the disks of node "+n.ID+" are draining",
		fmt.Sprintf("dfs node remove --force -c %s %s", c.seedList(), n.ID))
}

func (c *Client) awaitDrained(ctx context.Context, id string, progress func(Event)) error {
	for {
		pool, err := c.settledPool(ctx)
		if err != nil {
			return err
		}
		left, hasCopies := copyBytes(nodeInPool(pool, id))
		if !hasCopies {
			return nil
		}
		report(progress, drainEvent(pool, id, left))
		if err := retry.Sleep(ctx, 5*pollInterval); err != nil {
			return err
		}
	}
}

// drainEvent has no node if a single disk is drained.
func drainEvent(pool *Pool, node string, leftBytes uint64) Event {
	event := Event{Step: StepDraining, Node: node, LeftBytes: leftBytes}
	if pool.Work.Blocked != "" {
		event.Err = errors.New(errors.KindNoSpace, "%s", pool.Work.Blocked)
	}
	return event
}

// copyBytes returns the use of those disks of n on which the table has copies. n may be nil.
func copyBytes(n *PoolNode) (bytes uint64, hasCopies bool) {
	if n == nil {
		return 0, false
	}
	for _, d := range n.Disks {
		if d.Segments > 0 && d.State != poolreport.Refused {
			bytes, hasCopies = bytes+d.UsedBytes, true
		}
	}
	return bytes, hasCopies
}
