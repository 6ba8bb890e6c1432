package node

import (
	"context"

	"dfs/blockstore"
	"dfs/node/encryption"
)

// openEncryption registers the service behind dfs encryption. It follows the opening of the replica, which has checked
// that the store is this node's.
func (g *group) openEncryption(opt *Options, h *host) {
	if g.issuer == nil || opt.Unlocker == nil {
		return
	}
	g.encryption = encryption.Register(h, encryption.Options{
		Rosters: g.issuer, State: opt.Unlocker.State, Members: g.replica.Members, Dial: opt.Host.Dial, Log: g.log,
		Peers: g.peers, Followed: func() blockstore.NodeID { return g.replica.Leadership().Leader },
		CheckStorageNodes: func(ctx context.Context) error { return g.pool.leader.CheckStorageNodes(ctx) }, // opens later
		LatestDiskDate:    func(ctx context.Context) (int64, error) { return g.pool.leader.LatestWrapDate(ctx) },
		Activate:          g.activate(blockstore.FeatureEncryption),
	})
	opt.Unlocker.Attach(g.encryption.Roster)
}
