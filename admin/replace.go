package admin

import (
	"context"
	stderrors "errors"
	"fmt"
	"slices"
	"time"

	"dfs/admin/internal/verdict"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/client/enrol"
	"dfs/internal/wire/blockpb"
	"dfs/wal"
)

// ErrReplacesItself is wrapped by the error of a ReplaceNode whose old and new node are the same.
var ErrReplacesItself = stderrors.New("cannot replace itself")

// ReplaceNode puts the empty node id at addr in the place of member old. Usually the new node is added first. If it
// has the address or the id of the old member, as after a change of disks, the old member is removed first. That
// costs no redundancy, because the old member does not run.
func (c *Client) ReplaceNode(ctx context.Context, old, id, addr string, progress func(Event)) error {
	status, err := c.StatusWithLeader(ctx)
	if err != nil {
		return err
	}
	if err := c.checkReplaceable(status, old, id); err != nil {
		return err
	}
	node, err := c.admit(ctx, status, id, addr, progress)
	if err != nil {
		return err
	}
	if node.is(*status.members.WithID(old)) {
		return c.replacesItself(status, id)
	}
	blockers := node.blockers(status)
	if other := blockers.Find(func(m verdict.Node) bool { return m.ID != old }); other != nil {
		return c.blockedBy(*other, node)
	}
	if len(blockers) > 0 {
		return c.takeOver(ctx, status, old, node, progress)
	}
	if m := status.members.Find(node.is); m != nil && m.Voter && len(status.members.Voters()) <= 3 {
		return refused(errors.KindInvalid, fmt.Sprintf("node %s votes already, so only the removal of %s would be left", id, old),
			"name a new node, or use dfs node remove")
	}
	if err := c.checkNotRunningHome(ctx, old, node); err != nil {
		return err
	}
	if err := c.record(ctx, id, addr); err != nil {
		return err
	}
	if err := c.promote(ctx, node, progress); err != nil {
		return unfinished(err, "node "+id+" is a non-voter", fmt.Sprintf("dfs node replace -c %s %s %s %s", c.seedList(), old, id, addr))
	}
	if err = c.retireDisks(ctx, old, progress); err == nil {
		err = c.remove(ctx, old)
	}
	if err != nil {
		return unfinished(err, "node "+id+" votes", fmt.Sprintf("dfs node remove --force -c %s %s", c.seedList(), old))
	}
	report(progress, Event{Step: StepRemoved, Node: old})
	return nil
}

func (c *Client) replacesItself(s *Status, id string) error {
	return errors.New(errors.KindInvalid, "node %s %w: start the new node under a new id on an empty data directory, with %s",
		id, ErrReplacesItself, s.commands.Join("NEW"))
}

// checkReplaceable refuses an old node that is no member, or that still runs under the new node's id.
func (c *Client) checkReplaceable(s *Status, old, id string) error {
	member := s.members.WithID(old)
	switch {
	case old == id && (member == nil || member.Replies()):
		return c.replacesItself(s, id)
	case member != nil:
		return nil
	}
	advice := fmt.Sprintf("the members are %s (see: dfs node ls)", s.members.Names())
	if n := s.members.WithID(id); n != nil && !n.Voter {
		advice += "; to finish adding the new node: " + c.addCommand(candidate{id: id, address: n.Address})
	}
	return refused(errors.KindNotExist, fmt.Sprintf("there is no node %q to replace", old), advice)
}

// takeOver removes member old and then adds the node that needs its address or id.
func (c *Client) takeOver(ctx context.Context, s *Status, old string, n candidate, progress func(Event)) error {
	if err := s.Err(); err != nil {
		return err
	}
	// The leader's own checks must pass before the removal. The leader reaches the node and verifies its cluster, and
	// only then refuses the id or address (KindExist). It would check the disk after that.
	switch err := c.record(ctx, n.id, n.address); {
	case err == nil: // another caller has removed the old member meanwhile
		return unfinished(c.promote(ctx, n, progress), "node "+n.id+" is a non-voter", c.addCommand(n))
	case !errors.Is(err, errors.KindExist):
		return refused(errors.KindOf(err), err.Error(), "check that the other nodes reach "+n.address)
	}
	room, stored := n.status.DeviceUsedBytes+n.status.DeviceFreeBytes, s.Leader.Space.UsedBlocks*wal.BlockSize
	if room < stored {
		return refused(errors.KindNoSpace, fmt.Sprintf("node %s has room for %d MiB, but %d MiB are stored", n.id, room>>20, stored>>20),
			"mount its data disk, or use a larger one")
	}
	removing := ctx
	if old == n.id {
		removing = enrol.WithKeepKey(ctx)
	}
	if err := c.remove(removing, old); err != nil {
		return err
	}
	report(progress, Event{Step: StepVacated, Node: old})
	err := c.recordSuccessor(ctx, n)
	if err == nil {
		err = c.promote(ctx, n, progress)
	}
	return unfinished(err, "the old node "+old+" is removed", c.addCommand(n))
}

// recordSuccessor is record for a node at the address of a lost member. The leader's connection to that address repeats
// its last error until its next dial, for about a second.
func (c *Client) recordSuccessor(ctx context.Context, n candidate) error {
	const redialWait = 5 * time.Second
	for start := time.Now(); ; {
		err := c.record(ctx, n.id, n.address)
		if !errors.Is(err, errors.KindUnavailable) || time.Since(start) > redialWait ||
			retry.Sleep(ctx, pollInterval) != nil {
			return err
		}
	}
}

// RemoveNode takes a member out of the cluster. Without force it refuses to leave fewer than three voters, unless the
// member is lost. The leader always refuses a removal that would leave no majority running.
//
// It removes storage nodes too. A running node's pool disks are drained first. A silent node's disks are forgotten: only
// with force if the others have no room for the copies, and never if they may hold a last copy.
//
// It first scrubs a store or a pool that it would leave without a spare copy, and refuses if damage remains.
func (c *Client) RemoveNode(ctx context.Context, id string, force bool) error {
	return c.RemoveNodeWithProgress(ctx, id, force, nil)
}

// checkRemoval refuses the removal of a voter that would leave fewer than three.
func checkRemoval(s *Status, id string) error {
	if len(s.members.Voters()) == 0 { // no node has sent a member list
		return s.Err()
	}
	member, remaining := s.members.WithID(id), len(s.members.Voters())-1
	if member == nil || !member.Voter || member.State == StateLost || remaining >= 3 {
		return nil
	}
	comeback := "for a new disk in the same machine, see: dfs node replace --help"
	if s.commands.TLS {
		comeback = "a machine that was reinstalled or has a new disk comes back with: dfs join --replace -"
	}
	return refused(errors.KindInvalid, fmt.Sprintf("removing node %s would leave %d of the 3 voters that it takes to survive a failure", id, remaining),
		"add a node first, or use --force; "+comeback)
}

// remove has the leader remove a member.
func (c *Client) remove(ctx context.Context, id string) error {
	wasMember := false
	return c.membership().call(ctx, func(ctx context.Context, leader blockpb.AdminClient) error {
		list, err := leader.Members(ctx, &blockpb.MembersRequest{})
		if err != nil {
			return err
		}
		wasMember = wasMember || slices.ContainsFunc(list.GetMembers(), func(m *blockpb.AdminMember) bool { return m.GetNode() == id })
		_, err = leader.RemoveNode(ctx, &blockpb.RemoveNodeRequest{Node: id})
		if wasMember && errors.Is(err, errors.KindNotExist) { // the previous leader has removed it
			return nil
		}
		return err
	})
}
