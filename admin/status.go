package admin

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"dfs/admin/internal/verdict"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/retry"
)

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

	isMember bool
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
	// Protection says what the files are protected against. It does not affect Verdict, and is empty without a leader.
	Protection []Protection `json:"protection,omitempty"`
	// Nodes lists the members by id. If no node knows a member list, it lists the addresses given to Dial.
	Nodes []Node `json:"nodes"`
	// Others lists the nodes that replied and are no members.
	Others []Node `json:"others,omitempty"`
	// Snapshots is nil if the cluster has no such feature, or if the leader did not report on it.
	Snapshots *SnapshotStatus `json:"snapshots,omitempty"`
	// BackupJobs lists the jobs by name, if the leader has reported them.
	BackupJobs []BackupJob `json:"backup_jobs,omitempty"`
	// AutoCheck has the last results of fsck and compare, if the leader has reported them.
	AutoCheck *CheckRecord `json:"autocheck,omitempty"`
	// Pool is nil if the pool is not enabled, or if the leader did not report on it.
	Pool *Pool `json:"pool,omitempty"`
	// Quotas is empty if there are none, or if the leader did not report on them.
	Quotas []Quota `json:"quotas,omitempty"`
	// Encryption is nil unless the cluster is known to be encrypted.
	Encryption *Encryption `json:"encryption,omitempty"`
	// CannotAnnounce is always empty.
	CannotAnnounce []string `json:"cannot_announce,omitempty"`
	// Absent lists the absent sessions by id. They cause neither a fault nor a warning.
	Absent []AbsentSession `json:"absent_sessions,omitempty"`
	// Leader is the leader's own report, or nil.
	Leader *raftstore.Status `json:"-"`

	firstStep string // see verdict.Judgement

	// The changes of membership work with these.
	members, others verdict.Nodes
	commands        verdict.Commands
}

// Summary is the verdict, its cause and FirstStep on one line.
func (s *Status) Summary() string {
	j := verdict.Judgement{Verdict: s.Verdict, Full: s.Full, Critical: s.Critical, Cause: s.Cause, Next: s.FirstStep()}
	return j.Summary()
}

// FirstStep is Next, but may leave out its rarer cases.
func (s *Status) FirstStep() string {
	if s.firstStep != "" && len(s.Faults) > 0 && s.Next == s.Faults[0].Next { // a caller may have replaced Next
		return s.firstStep
	}
	return s.Next
}

// Err returns an error of KindUnavailable if the cluster is down, else nil.
func (s *Status) Err() error {
	if s.Verdict != Down {
		return nil
	}
	return errors.New(errors.KindUnavailable, "%s", s.Cause)
}

// Status asks every node and judges the cluster. A cluster that is down is no error.
func (c *Client) Status(ctx context.Context) (*Status, error) { return c.status(ctx, false) }

// StatusWithEncryption is Status, but asks about encryption even if the cluster shows no sign of it. A new cluster
// shows none for about a second.
func (c *Client) StatusWithEncryption(ctx context.Context) (*Status, error) {
	return c.status(ctx, true)
}

func (c *Client) status(ctx context.Context, withEncryption bool) (*Status, error) {
	if err := c.identify(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	links := c.startLinkSurvey(ctx, c.links.Get())
	replies := c.survey(ctx, func(id, address string) { links.found(ctx, id, address) })
	if ctx.Err() != nil {
		return nil, errors.New(errors.KindOf(ctx.Err()), "asking the nodes for their status: %w", ctx.Err())
	}
	if err := denial(replies); err != nil {
		return nil, err
	}
	f := replies.Figures(c.seeds)
	var asks sync.WaitGroup
	withEncryption = withEncryption || f.MayBeEncrypted()
	if withEncryption {
		asks.Go(func() { f.MemberStates = c.memberStates(ctx, f) })
	}
	c.askLeader(ctx, f, withEncryption)
	asks.Wait()
	f.KeysOnBox = keysOnBox(f)
	f.HostsErr = c.checkHosts(ctx)
	links.finish(ctx, f)
	j := verdict.Judge(f, time.Now())
	return &Status{Cluster: c.cluster.ID(), Verdict: j.Verdict, Full: j.Full, Cause: j.Cause, Next: j.Next,
		Critical: j.Critical, Survives: j.Survives, Space: j.Space, LimitedBy: j.LimitedBy,
		Faults: j.Faults, Shortages: j.Shortages, Warnings: j.Warnings, Protection: verdict.Protection(f, time.Now()),
		Nodes: nodesOf(f.Members), Others: nodesOf(f.Others), Leader: f.Leader, AutoCheck: f.Checks,
		Snapshots: snapshotStatusOf(f.Snapshots), BackupJobs: f.BackupJobs, Pool: f.Pool, Quotas: f.Quotas,
		Encryption: j.Encryption, Absent: absentOf(f.Sessions),
		members: f.Members, others: f.Others, commands: f.Commands, firstStep: j.FirstStep}, nil
}

func nodesOf(list verdict.Nodes) (nodes []Node) {
	for _, n := range list {
		nodes = append(nodes, Node{ID: n.ID, Address: n.Address, Role: n.Role, Applied: n.Applied, Error: n.Error,
			State: n.State, Voter: n.Voter, Lag: n.Lag, MovedTo: n.MovedTo, Details: n.Details, isMember: n.IsMember})
	}
	return nodes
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

// unreachable is the error for a member whose reply was needed.
func unreachable(n verdict.Node) error {
	if n.State == StateLocked {
		return errors.New(errors.KindUnavailable, "%s; run dfs unlock there", n.Trouble())
	}
	return errors.New(errors.KindUnavailable, "node %s at %s does not answer: %s",
		cmp.Or(n.ID, "?"), n.Address, escape.FirstLine(n.Error))
}
