package node

import (
	"context"

	"dfs/blockstore/leading"
	"dfs/fileserver"
	"dfs/node/accounts"
	"dfs/node/maintenance"
)

// startLeaderWork starts all that the node's services do only while it leads. Each part follows the terms by itself, so
// one that is slow to end keeps no other from the next term.
func (g *group) startLeaderWork(ctx context.Context) {
	start := func(work func(context.Context)) {
		g.wg.Go(func() {
			leading.Run(ctx, g.replica, func(ctx context.Context, _ uint64) { work(ctx) })
		})
	}
	start(g.activator().ActivateSupported)
	start(g.runSnapshots)
	start(g.autoCheck.Run)
	start(g.quotas.RunWalks)
	start(g.watcher.SampleUsage)
	start(g.pool.mover.Run)
	start(func(ctx context.Context) { accounts.RemoveExpiredLinks(ctx, g.replica) })
	start(func(ctx context.Context) { maintenance.RemoveAbandoned(ctx, g.replica, g.autoCheck.Uses, g.log) })
	start(func(ctx context.Context) {
		fileserver.CollectOrphans(ctx, g.replica, g.locks.KeptOrphans(), g.peers, g.log)
	})
	if g.issuer != nil {
		start(g.issuer.MaintainRoster)
	}
	if g.encryption != nil {
		start(g.encryption.ActivateIfFounded)
		start(g.encryption.KeepImpliedMode)
	}
	g.wg.Go(func() {
		defer g.pool.client.Close()
		leading.Run(ctx, g.replica, g.pool.leader.Lead)
	})
}
