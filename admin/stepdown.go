package admin

import (
	"context"
	"fmt"

	"dfs/admin/internal/verdict"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/wire/blockpb"
)

// StepDown has the leader pass leadership to the voter to, or to the most current voter if to is empty. It returns
// the id of the new leader. If to leads already, nothing changes.
func (c *Client) StepDown(ctx context.Context, to string) (string, error) {
	status, err := c.StatusWithLeader(ctx)
	if err != nil {
		return "", err
	}
	old := status.members.Find(leads(status))
	if old == nil {
		return "", errors.New(errors.KindUnavailable, "the cluster has no leader that could step down; see dfs status")
	}
	if to == old.ID {
		return to, nil
	}
	if err := checkSuccessor(status, to); err != nil {
		return "", err
	}
	// The request goes to that one node. A retry at the next leader would pass leadership on again.
	node, err := c.adminAt(old.ReachedAt)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout+c.leaderWait)
	defer cancel()
	if _, err := node.TransferLeadership(ctx, &blockpb.TransferLeadershipRequest{Node: to}); err != nil {
		return "", err
	}
	return c.awaitSuccessor(ctx, old.ID, to)
}

func leads(s *Status) func(verdict.Node) bool {
	return func(n verdict.Node) bool { return s.Leader != nil && n.ID == string(s.Leader.Node) }
}

func keepsLeading(n verdict.Node) bool { return n.Replies() && !n.Details.AvoidsLeading }

func checkSuccessor(s *Status, to string) error {
	voters := s.members.Voters()
	switch member := s.members.WithID(to); {
	case len(voters) == 1:
		return refused(errors.KindInvalid, "the leader is the only voter", "add a node first")
	case to == "":
		return nil
	case member == nil || !member.Voter:
		return refused(errors.KindNotExist, fmt.Sprintf("there is no voter %q", to), "the voters are "+voters.Names())
	case !member.Replies():
		return refused(errors.KindUnavailable, fmt.Sprintf("node %s does not answer", to), "start it, or leave --to out")
	case !keepsLeading(*member) && voters.Find(keepsLeading) != nil:
		return refused(errors.KindInvalid, fmt.Sprintf("node %s avoids leading, so it would hand the leadership on", to),
			"remove avoid-leading from its settings, and restart it")
	}
	return nil
}

func (c *Client) awaitSuccessor(ctx context.Context, old, to string) (string, error) {
	for {
		c.cluster.InvalidateLeader("")
		status, err := c.StatusWithLeader(ctx)
		if err != nil {
			return "", err
		}
		switch n := status.members.Find(leads(status)); {
		case n == nil || n.ID == old:
		case to != "" && n.ID != to:
			return "", errors.New(errors.KindAgain, "node %s won the election instead of node %s: repeat the command", n.ID, to)
		default:
			return n.ID, nil
		}
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return "", errors.New(errors.KindOf(err), "no other node than %s has become the leader: %w", old, err)
		}
	}
}
