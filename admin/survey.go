package admin

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"dfs/admin/internal/verdict"
	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/client/backupjob"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/encryptionpb"
	"dfs/internal/wire/jobpb"
	"dfs/internal/wire/poolpb"
	"dfs/internal/wire/quotapb"
	"dfs/internal/wire/sessionpb"
	"dfs/internal/wire/snapshotpb"
	"dfs/internal/wire/watchpb"
)

// surveyGrace is how long a survey that has found the leader and every member waits for the remaining addresses.
const surveyGrace = 200 * time.Millisecond

// survey asks the seeds and every address in a member list, all at once. It calls found for each node that replies.
func (c *Client) survey(ctx context.Context, found func(id, address string)) verdict.Survey {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var search cluster.Search[string, verdict.Reply]
	ask := func(addr string) {
		search.Ask(parse.AddressKey(addr), func() verdict.Reply {
			status, err := c.statusAt(ctx, addr)
			isLocked := err != nil && c.cluster.FoundLockedStore(addr)
			return verdict.Reply{Address: addr, Status: status, Err: err, Locked: isLocked}
		})
	}
	for _, addr := range c.seeds {
		ask(addr)
	}
	for _, m := range c.cluster.Members() {
		ask(m.Address)
	}
	var s verdict.Survey
	var deadline time.Time
	for r, ok := search.Next(deadline); ok; r, ok = search.Next(deadline) {
		s = append(s, r)
		if r.Status != nil {
			found(string(r.Status.Node), r.Address)
			for _, m := range r.Status.Members {
				ask(m.Address)
			}
		}
		if deadline.IsZero() && s.Complete() {
			deadline = time.Now().Add(surveyGrace)
		}
	}
	cancel()
	search.Drain(func(r verdict.Reply) { s = append(s, r) })
	slices.SortFunc(s, func(a, b verdict.Reply) int { return cmp.Compare(a.Address, b.Address) })
	return s
}

// denial returns the nodes' error if the caller's role may not ask for the status, and otherwise nil.
func denial(s verdict.Survey) (err error) {
	for _, r := range s {
		if r.Status != nil {
			return nil
		}
		if errors.Is(r.Err, errors.KindAccess) {
			err = r.Err
		}
	}
	return err
}

// askLeader adds the reports of the leader's services to f. It asks once and leaves out what gets no reply, because a
// status has to work on a cluster in trouble.
func (c *Client) askLeader(ctx context.Context, f *verdict.Figures, withEncryption bool) {
	leader := f.Members.Find(func(n verdict.Node) bool { return n.Replies() && n.Details == f.Leader })
	if leader == nil {
		return
	}
	conn, err := c.cluster.Conn(leader.ReachedAt)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	snapshots := snapshotpb.NewSnapshotsClient(conn)
	var asks sync.WaitGroup
	sessions := sessionpb.NewSessionsClient(conn)
	asks.Go(func() { f.Sessions, _ = listSessions(ctx, sessions) })
	asks.Go(func() {
		reply, _ := sessions.Rescued(ctx, &sessionpb.RescuedRequest{})
		f.Rescued = reply.GetDirectories()
	})
	asks.Go(func() { f.Snapshots, _ = snapshots.Overview(ctx, &snapshotpb.OverviewRequest{}) })
	asks.Go(func() { askChecks(ctx, conn, f) })
	asks.Go(func() { f.Watch, _ = watchpb.NewWatchClient(conn).Overview(ctx, &watchpb.OverviewRequest{}) })
	asks.Go(func() {
		if list, err := jobpb.NewBackupJobsClient(conn).List(ctx, &jobpb.ListRequest{Local: true}); err == nil {
			jobs, _ := backupjob.DecodeList(list)
			f.SetBackupJobs(jobs)
		}
	})
	asks.Go(func() { // even without a pool, because the store may be from before that was enabled
		reply, _ := poolpb.NewPoolAdminClient(conn).Status(ctx, &poolpb.StatusRequest{})
		pool, err := poolOf(reply)
		if err != nil {
			return
		}
		f.NewerDisk = pool.Safety.NewerDisk
		f.ZeroedFiles, f.ZeroedProblem = pool.ZeroedFiles, pool.ZeroedProblem
		if f.Leader.ActiveFeatures.Has(blockstore.FeaturePool) || withEncryption {
			f.PoolNodes, f.HasPoolReport = pool.Nodes, true
		}
		if pool.Enabled {
			f.Pool = pool
		}
	})
	if f.Leader.ActiveFeatures.Has(blockstore.FeatureQuotas) {
		asks.Go(func() {
			if reply, err := quotapb.NewQuotasClient(conn).List(ctx, &quotapb.ListRequest{}); err == nil {
				f.Quotas = quotasOf(reply)
			}
		})
	}
	asks.Wait()
	if f.NeedsHoldings() {
		reply, _ := snapshots.Overview(ctx, &snapshotpb.OverviewRequest{Holdings: true})
		f.Holdings = reply.GetHoldings()
	}
}

// memberStates asks the members that have replied about their encryption. It leaves out those that do not reply again.
func (c *Client) memberStates(ctx context.Context, f *verdict.Figures) []*encryptionpb.MemberState {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	members := f.Members.Replying()
	states := make([]*encryptionpb.MemberState, len(members))
	var asks sync.WaitGroup
	for i, n := range members {
		if conn, err := c.cluster.Conn(n.ReachedAt); err == nil {
			asks.Go(func() {
				states[i], _ = encryptionpb.NewEncryptionClient(conn).Member(ctx, &encryptionpb.MemberRequest{})
			})
		}
	}
	asks.Wait()
	return slices.DeleteFunc(states, func(s *encryptionpb.MemberState) bool { return s == nil })
}
