package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/admin/internal/verdict"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/blockpb"
)

const (
	// startWait bounds the wait for a node that may have been started a moment ago.
	startWait = 20 * time.Second
	// caughtUpLag is the lag, in log entries, at which a new member is promoted.
	caughtUpLag = 64
)

// refused returns the error of a change that has not begun.
func refused(kind errors.Kind, cause, advice string) error {
	return errors.New(kind, "%s, and nothing was changed: %s", cause, advice)
}

// unfinished adds to an error, if there is one, how far the change got and which command finishes it.
func unfinished(err error, state, command string) error {
	if err == nil {
		return nil
	}
	return errors.New(errors.KindOf(err), "%w; %s; finish with: %s", err, state, command)
}

// candidate is a running node that is to become a member.
type candidate struct {
	id, address string
	status      *raftstore.Status
}

// AddNode makes the node at addr a voter. The node must have been started to join this cluster. It is first added as
// a non-voter, and is promoted when it has copied every block. For a member, AddNode finishes an interrupted call, or
// records a new address.
func (c *Client) AddNode(ctx context.Context, id, addr string, progress func(Event)) error {
	status, err := c.StatusWithLeader(ctx)
	if err != nil {
		return err
	}
	node, err := c.admit(ctx, status, id, addr, progress)
	if err != nil {
		return err
	}
	if blockers := node.blockers(status); len(blockers) > 0 {
		return c.blockedBy(blockers[0], node)
	}
	if err := c.record(ctx, id, addr); err != nil {
		return err
	}
	return unfinished(c.promote(ctx, node, progress), "node "+id+" is a non-voter", c.addCommand(node))
}

func (c *Client) addCommand(n candidate) string {
	return fmt.Sprintf("dfs node add -c %s %s %s", c.seedList(), n.id, n.address)
}

// admit waits for the node at addr and checks that it can work with the members.
func (c *Client) admit(ctx context.Context, s *Status, id, addr string, progress func(Event)) (candidate, error) {
	node := candidate{id: id, address: addr}
	if s.Leader != nil && c.isStorageNode(ctx, id) {
		return node, refused(errors.KindExist, "node "+id+" is a storage node",
			"it is part of the pool without dfs node add, and a new member needs another id")
	}
	for deadline := time.Now().Add(startWait); ; {
		var err error
		if node.status, err = c.joinerAt(ctx, s, id, addr); err == nil {
			return node, cmp.Or(node.fitsLeader(s), node.reaches(s))
		}
		if kind := errors.KindOf(err); kind == errors.KindForeign || kind == errors.KindExist {
			return node, err
		}
		if time.Now().After(deadline) {
			return node, errors.New(errors.KindUnavailable, "node %s does not answer at %s: start it first, with %s (%w)",
				id, addr, s.commands.Join(id), err)
		}
		report(progress, Event{Step: StepWaiting, Node: id, Address: addr, Err: err})
		if retry.Sleep(ctx, pollInterval) != nil {
			return node, errors.New(errors.KindInterrupted, "interrupted while waiting for node %s", id)
		}
	}
}

// joinerAt returns the status of node id at addr. KindExist: another node is there. KindForeign: the node belongs to
// another cluster.
func (c *Client) joinerAt(ctx context.Context, s *Status, id, addr string) (*raftstore.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := c.cluster.Conn(addr)
	if err != nil {
		return nil, err
	}
	info, err := cluster.Ask(ctx, conn)
	start := fmt.Sprintf("start node %s there on an empty data directory, with %s", id, s.commands.Join(id))
	switch {
	case err != nil:
		return nil, err
	case string(info.Node) != id:
		return nil, refused(errors.KindExist, fmt.Sprintf("the node at %s calls itself %s, not %s", addr, info.Node, id), "correct the command, or "+start)
	case info.ClusterID == "":
		return nil, errors.New(errors.KindUnavailable, "it runs, but has not found this cluster")
	case info.ClusterID != c.cluster.ID():
		return nil, refused(errors.KindForeign, fmt.Sprintf("cannot add node %s: it belongs to cluster %s, not to %s", id, info.ClusterID, c.cluster.ID()), start)
	}
	return c.statusAt(ctx, addr)
}

// is reports whether the candidate is member m already.
func (n candidate) is(m verdict.Node) bool {
	return m.ID == n.id && m.Incarnation == n.status.Incarnation
}

// reaches refuses a new node that could not reach a member at the recorded address.
func (n candidate) reaches(s *Status) error {
	if slices.ContainsFunc(s.members, n.is) {
		return nil
	}
	if moved := s.members.In(StateMoved); len(moved) > 0 {
		return refused(errors.KindInvalid, moved[0].Trouble(), "first record the move, with "+s.commands.Move())
	}
	onLoopback := func(m verdict.Node) bool { return m.Replies() && parse.IsLoopback(parse.Host(m.Address)) }
	if m := s.members.Find(onLoopback); m != nil && !cluster.SameHost(n.address) {
		setting := "--listen ADDRESS --insecure-listen"
		if s.commands.TLS {
			setting = "ADDRESS as listen and advertise in its dfs.yaml"
		}
		return refused(errors.KindInvalid, fmt.Sprintf("node %s has the loopback address %s, which %s cannot reach", m.ID, m.Address, n.address),
			fmt.Sprintf("restart node %s with %s, and run dfs node move ADDRESS first", m.ID, setting))
	}
	return nil
}

// blockers lists the members that have the id or the address of a new node.
func (n candidate) blockers(s *Status) verdict.Nodes {
	if slices.ContainsFunc(s.members, n.is) {
		return nil
	}
	return s.members.Filter(func(m verdict.Node) bool { return m.ID == n.id || parse.SameAddress(m.Address, n.address) })
}

// blockedBy is the refusal of a node whose id or address member m has.
func (c *Client) blockedBy(m verdict.Node, n candidate) error {
	cause := fmt.Sprintf("member %s has the address %s", m.ID, m.Address)
	if m.ID == n.id {
		cause = fmt.Sprintf("there is a member %s with another data directory", m.ID)
	}
	if m.Replies() {
		return refused(errors.KindExist, cause, "start the new node on an empty data directory, with an id and an address of its own")
	}
	return refused(errors.KindExist, cause,
		fmt.Sprintf("if that member is lost, run dfs node replace -c %s %s %s %s", c.seedList(), m.ID, n.id, n.address))
}

// promote waits until a non-voter has caught up, and makes it a voter.
func (c *Client) promote(ctx context.Context, n candidate, progress func(Event)) error {
	if err := c.waitCaughtUp(ctx, n, progress); err != nil {
		return err
	}
	_, err := ask(ctx, c.membership(), blockpb.AdminClient.Promote, &blockpb.PromoteRequest{Node: n.id})
	if err == nil {
		report(progress, Event{Step: StepPromoted, Node: n.id, Address: n.address})
	}
	return err
}

// record has the leader add a new node as a non-voter, or record a member's address.
func (c *Client) record(ctx context.Context, id, addr string) error {
	_, err := ask(ctx, c.membership(), blockpb.AdminClient.AddNode, &blockpb.AddNodeRequest{Node: id, Address: addr})
	return err
}

func (c *Client) membership() service[blockpb.AdminClient] {
	return service[blockpb.AdminClient]{c, blockpb.NewAdminClient, changeTimeout, nil}
}

// waitCaughtUp returns when the node has applied nearly all that the leader has.
func (c *Client) waitCaughtUp(ctx context.Context, n candidate, progress func(Event)) error {
	for {
		target, err := c.leaderApplied(ctx)
		if err != nil {
			return err
		}
		event := Event{Step: StepWaiting, Node: n.id, Address: n.address, Target: target}
		s, err := c.statusAt(ctx, n.address)
		switch {
		case err != nil:
			event.Err = err
		case s.CatchUp.Active:
			event.Step = StepCopying
		case target > 0 && s.Ready && s.AppliedIndex > 0 && s.AppliedIndex+caughtUpLag >= target: // an empty node is ready, too
			event.Step = StepCaughtUp
		default:
			event.Step = StepApplying
		}
		if err == nil {
			event.CatchUp, event.Applied = s.CatchUp, s.AppliedIndex
		}
		report(progress, event)
		if event.Step == StepCaughtUp {
			return nil
		}
		if retry.Sleep(ctx, pollInterval) != nil {
			return errors.New(errors.KindInterrupted, "interrupted while node %s catches up", n.id)
		}
	}
}

// leaderApplied returns the leader's applied index, or 0 if leadership has just moved.
func (c *Client) leaderApplied(ctx context.Context) (uint64, error) {
	addr, err := c.leaderAddress(ctx)
	if err != nil {
		return 0, err
	}
	if s, err := c.statusAt(ctx, addr); err == nil && s.Role == "Leader" {
		return s.AppliedIndex, nil
	}
	c.cluster.InvalidateLeader(addr)
	return 0, nil
}
