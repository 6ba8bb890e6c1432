package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/blockstore/raftstore"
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
	moved := filter(status.Nodes, in(StateMoved))
	if err := checkMove(status, moved); err != nil || len(moved) == 0 {
		return 0, err
	}
	if err := c.announce(ctx, status, moved); err != nil {
		return 0, err
	}
	for i, n := range moved {
		if err := c.record(ctx, n.ID, n.MovedTo); err != nil {
			return i, unfinished(err, fmt.Sprintf("%d of %d new addresses are recorded", i, len(moved)), "dfs node move "+c.seedList())
		}
		report(progress, Event{Step: StepMoved, Node: n.ID, Address: n.MovedTo})
	}
	for _, n := range filter(status.Nodes, func(n Node) bool { return !replies(n) }) {
		report(progress, Event{Step: StepSkipped, Node: n.ID, Address: n.Address})
	}
	return len(moved), nil
}

// waitStarted gives the nodes at the seeds time to start, and returns the status after that.
func (c *Client) waitStarted(ctx context.Context, progress func(Event)) (*Status, error) {
	running := func(n Node) bool { return replies(n) && n.IsMember() && n.Role != "starting" }
	for deadline := time.Now().Add(min(startWait, c.leaderWait)); ; {
		s, err := c.Status(ctx)
		if err != nil {
			return nil, err
		}
		up := filter(s.Nodes, running)
		i := slices.IndexFunc(c.seeds, func(addr string) bool {
			return !slices.ContainsFunc(slices.Concat(up, s.Others), func(n Node) bool { return parse.SameAddress(n.reachedAt, addr) })
		})
		if i < 0 || len(up) == len(s.Nodes) || time.Now().After(deadline) {
			return s, nil
		}
		report(progress, Event{Step: StepWaiting, Address: c.seeds[i]})
		if retry.Sleep(ctx, pollInterval) != nil {
			return nil, errors.New(errors.KindInterrupted, "interrupted while waiting for a node at %s", c.seeds[i])
		}
	}
}

// checkMove refuses a move that is unsafe or cannot succeed.
func checkMove(s *Status, moved []Node) error {
	const listAll = "start the nodes, and give the new address of each"
	if clone := find(s.Others, in(StateClone)); clone != nil {
		return refused(errors.KindInvalid, clone.trouble(), "stop the nodes at the old addresses first")
	}
	if n := find(s.Nodes, hasStaleAddress); n != nil && len(moved) == 0 {
		return refused(errors.KindInvalid, fmt.Sprintf("node %s still advertises %s", n.ID, n.Address), n.advertiseRemedy())
	}
	voters := filter(s.Nodes, votes)
	absent := filter(s.Nodes, func(n Node) bool { return !replies(n) })
	switch up := len(filter(voters, replies)); {
	case len(voters) == 0:
		return refused(errors.KindUnavailable, "no member of a cluster answers", listAll)
	case up < s.majority():
		return refused(errors.KindUnavailable, fmt.Sprintf("only %d of %d voters answer, not %s", up, len(voters), names(absent)), listAll)
	case len(moved) == 0 && len(absent) > 0:
		return refused(errors.KindNotExist, fmt.Sprintf("no new address of %s was found", names(absent)), listAll)
	}
	return nil
}

// announce gives the new addresses to every member but the leader, so that the members can elect one. A node that
// does not lead checks and remembers the address in an AddNode request before it refuses the request.
func (c *Client) announce(ctx context.Context, s *Status, moved []Node) error {
	for _, n := range filter(s.Nodes, func(n Node) bool { return replies(n) && n.Role != "leader" }) {
		for _, m := range moved {
			if err := c.announceTo(ctx, n, m); err != nil {
				return errors.New(errors.KindOf(err), "%w; check the network and each node's --advertise, then repeat the command", err)
			}
		}
	}
	if s.Leader != nil || len(moved) == 1 { // a single node that has moved still reaches all the others
		return nil
	}
	return c.checkAnnounced(ctx)
}

// checkAnnounced fails if there is still no leader and no node has remembered a new address.
func (c *Client) checkAnnounced(ctx context.Context) error {
	s, err := c.Status(ctx)
	if err != nil {
		return err
	}
	learned := func(n Node) bool {
		return replies(n) && slices.ContainsFunc(n.Details.Members, func(m raftstore.Member) bool { return m.MovedTo != "" })
	}
	if s.Leader != nil || slices.ContainsFunc(s.Nodes, learned) {
		return nil
	}
	return refused(errors.KindNotSupported, "the nodes run a version of dfs that cannot move without a leader",
		"restart them with this version, then repeat the command")
}

func (c *Client) announceTo(ctx context.Context, to, moved Node) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	node, err := c.adminAt(to.reachedAt)
	if err != nil {
		return err
	}
	_, err = node.AddNode(ctx, &blockpb.AddNodeRequest{Node: moved.ID, Address: moved.MovedTo})
	if errors.Is(err, errors.KindNotLeader) {
		return nil
	}
	return err
}
