package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/base/retry"
	"dfs/internal/wire/snapshotpb"
	"dfs/internal/wire/watchpb"
)

// State is the condition of one node.
type State string

// The states of a member.
const (
	StateUp       State = "up"       // leads, or follows the leader closely
	StateBehind   State = "behind"   // replays its log, copies from another node, or lags by more than LagMax
	StateDetached State = "detached" // replies, but follows no current leader
	StateFailed   State = "failed"   // its replica has stopped on an error
	StateMoved    State = "moved"    // runs at another address than the recorded one
	StateLost     State = "lost"     // a node with another data directory has its address
	StateSilent   State = "silent"   // does not reply
)

// The states of a node that is no member.
const (
	StateOutside State = "outside" // waits to be added, was removed, or has no cluster yet
	StateClone   State = "clone"   // runs on a copy of the data directory of a member that runs, too
)

// LagMax is the greatest lag, in log entries, of a member that counts as up.
const LagMax = 1000

// Node is one node in a Status.
type Node struct {
	ID      string `json:"node"`
	Address string `json:"address"`        // of a member: as the cluster has recorded it
	Role    string `json:"role,omitempty"` // leader, follower, candidate, starting or shutdown
	Applied uint64 `json:"applied"`
	Error   string `json:"error,omitempty"` // why Details is nil
	State   State  `json:"state"`
	Voter   bool   `json:"voter"`
	// Lag is how many log entries the leader has applied and this member has not. It is nil if either is unknown.
	Lag     *uint64           `json:"lag,omitempty"`
	MovedTo string            `json:"moved_to,omitempty"` // in StateMoved: the address that the node advertises
	Details *raftstore.Status `json:"details,omitempty"`  // the node's own report

	isMember    bool
	incarnation string
	reachedAt   string // the address at which it replied
}

// IsMember reports whether the node is in the member list.
func (n *Node) IsMember() bool { return n.isMember }

// Status is the state of a cluster at one moment.
type Status struct {
	Cluster string  `json:"cluster"`
	Verdict Verdict `json:"verdict"`
	// Full is set if writes fail with ENOSPC, or are about to. It does not affect Verdict.
	Full  bool   `json:"full"`
	Cause string `json:"cause"`          // of the verdict, for people
	Next  string `json:"next,omitempty"` // what to do about it
	// Critical is set if a degraded cluster has lost data, cannot reach some, or has stopped the pool's collector.
	Critical bool `json:"critical,omitempty"`
	// Survives is how many more nodes or disks may fail with all data still available. It is nil if that is unknown.
	Survives *int `json:"survives,omitempty"`
	// Faults lists what needs attention in a degraded cluster, the most urgent first.
	Faults []Warning `json:"faults,omitempty"`
	// Shortages says why Full is set.
	Shortages []Warning `json:"shortages,omitempty"`
	// Space is nil while the capacity or the state of the pool is unknown.
	Space *Space `json:"space,omitempty"`
	// LimitedBy is the member whose disk limits the capacity. It is empty if the disks are alike, or not the limit.
	LimitedBy string `json:"limited_by,omitempty"`
	// Warnings lists what is slow or will soon fail. They do not affect Verdict.
	Warnings []Warning `json:"warnings,omitempty"`
	// Nodes lists the members by id. If no node knows a member list, it lists the addresses given to Dial.
	Nodes []Node `json:"nodes"`
	// Others lists the nodes that replied and are no members.
	Others []Node `json:"others,omitempty"`
	// Snapshots is nil if the cluster has no such feature, or if the leader did not report on it.
	Snapshots *SnapshotStatus `json:"snapshots,omitempty"`
	// BackupJobs lists the jobs by name, if the leader has reported them.
	BackupJobs []BackupJob `json:"backup_jobs,omitempty"`
	// Pool is nil if the pool is not enabled, or if the leader did not report on it.
	Pool *Pool `json:"pool,omitempty"`
	// Quotas is empty if there are none, or if the leader did not report on them.
	Quotas []Quota `json:"quotas,omitempty"`
	// Leader is the leader's own report, or nil.
	Leader *raftstore.Status `json:"-"`

	watch    *watchpb.OverviewResponse
	holdings *snapshotpb.Holdings // nil while space is ample, and from a leader of release 0.3
	seeds    string               // names the cluster in suggested commands
}

// Status asks every node and judges the cluster. A cluster that is down is no error.
func (c *Client) Status(ctx context.Context) (*Status, error) {
	if err := c.identify(ctx); err != nil {
		return nil, err
	}
	replies := c.survey(ctx)
	if ctx.Err() != nil {
		return nil, errors.New(errors.KindOf(ctx.Err()), "asking the nodes for their status: %w", ctx.Err())
	}
	if err := replies.denial(); err != nil {
		return nil, err
	}
	status := replies.status(c.seeds)
	status.Cluster = c.cluster.ID()
	status.seeds = c.seedList()
	c.askLeader(ctx, status)
	status.judge(status.seeds)
	status.addWarnings(time.Now())
	if err := c.checkHosts(ctx); err != nil {
		status.Cause, status.Next = status.noLeader(err.Error()), ""
	}
	return status, nil
}

// StatusWithLeader is Status after a wait for a leader.
func (c *Client) StatusWithLeader(ctx context.Context) (*Status, error) {
	if _, err := c.leaderAddress(ctx); err != nil {
		return nil, err
	}
	return c.Status(ctx)
}

// WaitHealthy polls until the cluster is healthy and every member has applied all that the leader had applied when
// the wait began. Any one node of three can then be stopped. WaitHealthy returns the last status, and whether it got
// that far within wait.
func (c *Client) WaitHealthy(ctx context.Context, wait time.Duration, progress func(*Status)) (*Status, bool, error) {
	deadline := time.Now().Add(wait)
	var target uint64
	for {
		s, err := c.Status(ctx)
		if err != nil {
			return nil, false, err
		}
		if target == 0 && s.Leader != nil && s.Leader.Ready {
			target = s.Leader.AppliedIndex
		}
		if s.Verdict == Healthy && !slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Applied < target }) {
			return s, true, nil
		}
		if !time.Now().Before(deadline) {
			return s, false, nil
		}
		report(progress, s)
		if retry.Sleep(ctx, pollInterval) != nil {
			return nil, false, errors.New(errors.KindOf(ctx.Err()), "waiting for a healthy cluster: %w", ctx.Err())
		}
	}
}

// status matches the replies with the member list.
func (s survey) status(seeds []string) *Status {
	status := &Status{Leader: s.leader()}
	members := s.members()
	for _, m := range members {
		status.Nodes = append(status.Nodes, s.member(m, members))
	}
	if len(members) > 0 {
		status.Others = s.others(members, status.Nodes)
	} else {
		for _, addr := range seeds {
			status.Nodes = append(status.Nodes, nodeOf(s.at(addr)))
		}
	}
	slices.SortFunc(status.Nodes, func(a, b Node) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Address, b.Address))
	})
	status.LimitedBy = status.limitingNode()
	return status
}

// nodeOf describes whoever replied, as a node that is no member.
func nodeOf(r reply) Node {
	if r.status == nil {
		return Node{Address: r.address, State: StateSilent, Error: fmt.Sprint(r.err)}
	}
	return Node{ID: string(r.status.Node), Address: r.address, Role: strings.ToLower(r.status.Role), State: StateOutside,
		Applied: r.status.AppliedIndex, Details: r.status, incarnation: r.status.Incarnation, reachedAt: r.address}
}

// member looks for m at its recorded address, then at all others.
func (s survey) member(m raftstore.Member, members []raftstore.Member) Node {
	recorded := s.at(m.Address)
	found := recorded
	if i := slices.IndexFunc(s, func(r reply) bool { return r.isFrom(m) }); i >= 0 && !recorded.isFrom(m) {
		found = s[i]
	}
	var n Node
	switch {
	case found.isFrom(m):
		n = nodeOf(found)
		n.State, n.Lag = stateOf(found.status, s.leader()), lagOf(found.status, s.leader())
		if !recorded.isFrom(m) && !parse.SameAddress(found.status.Address, m.Address) {
			n.State, n.MovedTo = StateMoved, found.status.Address
		}
	case recorded.status == nil:
		n = nodeOf(recorded)
	case slices.ContainsFunc(members, recorded.isFrom):
		n.State, n.Error = StateSilent, fmt.Sprintf("member %s has moved to this address", recorded.status.Node)
	default:
		n.State = StateLost
		n.Error = fmt.Sprintf("node %s answers at this address, with another data directory", recorded.status.Node)
	}
	n.ID, n.Address, n.Voter, n.incarnation = string(m.ID), m.Address, m.Voter, m.Incarnation
	n.isMember = true
	return n
}

// stateOf compares a member's report with the leader's, which may be nil.
func stateOf(node, leader *raftstore.Status) State {
	switch {
	case node.Failure != "":
		return StateFailed
	case node.CatchUp.Active:
		return StateBehind
	case leader == nil || node.Leader != leader.Node || node.Term != leader.Term:
		return StateDetached
	case !node.Ready || *lagOf(node, leader) > LagMax && !node.Held: // a held node still stores the log and votes
		return StateBehind
	}
	return StateUp
}

func lagOf(node, leader *raftstore.Status) *uint64 {
	if leader == nil {
		return nil
	}
	lag := leader.AppliedIndex - min(node.AppliedIndex, leader.AppliedIndex)
	return &lag
}

// others lists the nodes that replied and are not among nodes. One process may reply at several addresses, but it
// advertises only one.
func (s survey) others(members []raftstore.Member, nodes []Node) (others []Node) {
	for _, r := range s {
		listed := func(n Node) bool {
			return n.Details != nil && n.incarnation == r.status.Incarnation && n.Details.Address == r.status.Address
		}
		if r.status == nil || slices.ContainsFunc(nodes, listed) || slices.ContainsFunc(others, listed) {
			continue
		}
		n := nodeOf(r)
		if slices.ContainsFunc(members, r.isFrom) {
			n.State = StateClone
		}
		others = append(others, n)
	}
	return others
}

// member returns the member with that id, or nil.
func (s *Status) member(id string) *Node {
	return find(s.Nodes, func(n Node) bool { return n.ID == id })
}

// find returns the first node that matches, or nil.
func find(nodes []Node, match func(Node) bool) *Node {
	if i := slices.IndexFunc(nodes, match); i >= 0 {
		return &nodes[i]
	}
	return nil
}

// filter returns the nodes that match.
func filter(nodes []Node, match func(Node) bool) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !match(n) })
}

func in(state State) func(Node) bool { return func(n Node) bool { return n.State == state } }

func replies(n Node) bool { return n.Details != nil }

func votes(n Node) bool { return n.Voter }

// names lists the nodes' ids for a message.
func names(nodes []Node) string {
	var ids []string
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	return strings.Join(ids, ", ")
}

// unreachable is the error for a member whose reply was needed.
func (n *Node) unreachable() error {
	return errors.New(errors.KindUnavailable, "node %s at %s does not answer: %s",
		cmp.Or(n.ID, "?"), n.Address, escape.FirstLine(n.Error))
}
