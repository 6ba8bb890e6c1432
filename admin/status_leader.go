package admin

import (
	"context"
	"encoding/json"
	"sync"

	"dfs/blockstore"
	poolreport "dfs/internal/pool/report"
	"dfs/internal/wire/poolpb"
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
	}
	if s.Leader.ActiveFeatures.Has(blockstore.FeaturePool) {
		asks.Go(func() { s.Pool = enabledPool(ctx, poolpb.NewPoolAdminClient(conn)) })
	}
	asks.Wait()
}

func enabledPool(ctx context.Context, leader poolpb.PoolAdminClient) *poolreport.Pool {
	reply, err := leader.Status(ctx, &poolpb.StatusRequest{})
	var pool poolreport.Pool
	if err != nil || json.Unmarshal(reply.GetReport(), &pool) != nil || !pool.Enabled {
		return nil
	}
	return &pool
}
