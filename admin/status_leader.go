package admin

import (
	"context"
	"sync"

	"dfs/blockstore"
	"dfs/internal/wire/snapshotpb"
	"dfs/internal/wire/watchpb"
)

// askLeader adds the reports of the leader's services to s. It asks once and leaves out what gets no reply, because a
// status has to work on a cluster in trouble, and with older nodes.
func (c *Client) askLeader(ctx context.Context, s *Status) {
	leader := find(s.Nodes, func(n Node) bool { return replies(n) && n.Details == s.Leader })
	if leader == nil {
		return
	}
	conn, err := c.cluster.Conn(leader.reachedAt)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var asks sync.WaitGroup
	if s.Leader.ActiveFeatures.Has(blockstore.FeatureSnapshots) {
		asks.Go(func() { s.Snapshots, _ = askOverview(ctx, snapshotpb.NewSnapshotsClient(conn)) })
	}
	if s.Leader.ActiveFeatures.Has(blockstore.FeatureCatalog) {
		asks.Go(func() { s.watch, _ = watchpb.NewWatchClient(conn).Overview(ctx, &watchpb.OverviewRequest{}) })
		asks.Go(func() { s.BackupJobs, _ = backupJobsAt(ctx, conn, true) })
	}
	if s.Leader.ActiveFeatures.Has(blockstore.FeaturePool) {
		asks.Go(func() {
			if pool, err := poolStatusAt(ctx, conn, false); err == nil && pool.Enabled {
				s.Pool = pool
			}
		})
	}
	if s.Leader.ActiveFeatures.Has(blockstore.FeatureQuotas) {
		asks.Go(func() { s.Quotas, _ = quotasAt(ctx, conn, false) })
	}
	asks.Wait()
	if s.needsHoldings() {
		reply, _ := snapshotpb.NewSnapshotsClient(conn).Overview(ctx, &snapshotpb.OverviewRequest{Holdings: true})
		s.holdings = reply.GetHoldings()
	}
}
