package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/admin/internal/verdict"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/base/retry"
	"dfs/internal/wire/blockpb"
)

// MoveNodes records the new address of every member that has moved, and returns how many there were. The client must
// have been dialled with the new addresses. All members may have moved at once, and the cluster needs no leader, but
// a majority must run. Every replica keeps its data. A call that was cut short can be repeated.
func (c *Client) MoveNodes(ctx context.Context, progress func(Event)) (int, error) {
	status, err := c.waitStarted(ctx, progress)
	if err != nil {
		return 0, err
	}
	moved := status.members.In(StateMoved)
	if err := checkMove(status, moved); err != nil || len(moved) == 0 {
		return 0, err
	}
	if err := c.announce(ctx, status, moved); err != nil {
		return 0, err
	}
	for i, n := range moved {
		if err := c.record(ctx, n.ID, n.MovedTo); err != nil {
			return i, unfinished(err, fmt.Sprintf("%d of %d new addresses are recorded", i, len(moved)), status.commands.Move())
		}
		report(progress, Event{Step: StepMoved, Node: n.ID, Address: n.MovedTo})
	}
	for _, n := range status.members.Absent() {
		report(progress, Event{Step: StepSkipped, Node: n.ID, Address: n.Address})
	}
	return len(moved), nil
}

// waitStarted gives the nodes at the seeds time to start, and returns the status after that.
func (c *Client) waitStarted(ctx context.Context, progress func(Event)) (*Status, error) {
	running := func(n verdict.Node) bool { return n.Replies() && n.IsMember && n.Role != "starting" }
	for deadline := time.Now().Add(min(startWait, c.leaderWait)); ; {
		s, err := c.Status(ctx)
		if err != nil {
			return nil, err
		}
		up := s.members.Filter(running)
		i := slices.IndexFunc(c.seeds, func(addr string) bool {
			isThere := func(n verdict.Node) bool { return parse.SameAddress(n.ReachedAt, addr) }
			return !slices.ContainsFunc(slices.Concat(up, s.others), isThere)
		})
		if i < 0 || len(up) == len(s.members) || time.Now().After(deadline) {
			return s, nil
		}
		report(progress, Event{Step: StepWaiting, Address: c.seeds[i]})
		if retry.Sleep(ctx, pollInterval) != nil {
			return nil, errors.New(errors.KindInterrupted, "interrupted while waiting for a node at %s", c.seeds[i])
		}
	}
}

// checkMove refuses a move that is unsafe or cannot succeed.
func checkMove(s *Status, moved verdict.Nodes) error {
	const listAll = "start the nodes, and give the new address of each"
	if clones := s.others.In(StateClone); len(clones) > 0 {
		return refused(errors.KindInvalid, clones[0].Trouble(), "stop the nodes at the old addresses first")
	}
	if n := s.members.Find(verdict.Node.HasStaleAddress); n != nil && len(moved) == 0 {
		return refused(errors.KindInvalid, fmt.Sprintf("node %s still advertises %s", n.ID, n.Address), n.AdvertiseRemedy(s.commands))
	}
	voters := s.members.Voters()
	absent := s.members.Absent()
	switch up := len(voters.Replying()); {
	case len(voters) == 0:
		return refused(errors.KindUnavailable, "no member of a cluster answers", listAll)
	case up < voters.Majority():
		return refused(errors.KindUnavailable, fmt.Sprintf("only %d of %d voters answer, not %s", up, len(voters), absent.Names()), listAll)
	case len(moved) == 0 && len(absent) > 0:
		return refused(errors.KindNotExist, fmt.Sprintf("no new address of %s was found", absent.Names()), listAll)
	}
	return nil
}

// announce gives the new addresses to every member but the leader, so that the members can elect one. A node that
// does not lead checks and remembers the address in an AddNode request before it refuses the request.
func (c *Client) announce(ctx context.Context, s *Status, moved verdict.Nodes) error {
	for _, n := range s.members.Filter(func(n verdict.Node) bool { return n.Replies() && n.Role != "leader" }) {
		for _, m := range moved {
			if err := c.announceTo(ctx, n, m); err != nil {
				return errors.New(errors.KindOf(err), "%w; check the network and each node's --advertise, then repeat the command", err)
			}
		}
	}
	return nil
}

func (c *Client) announceTo(ctx context.Context, to, moved verdict.Node) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	node, err := c.adminAt(to.ReachedAt)
	if err != nil {
		return err
	}
	_, err = node.AddNode(ctx, &blockpb.AddNodeRequest{Node: moved.ID, Address: moved.MovedTo})
	return errors.Ignore(err, errors.KindNotLeader)
}
