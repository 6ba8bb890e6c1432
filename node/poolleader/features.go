package poolleader

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/wire/poolpb"
	"dfs/node/upgrade"
	"dfs/pool/table"
)

func (t *term) features() (active blockstore.Features) {
	t.Replica.View(func(s *blockstore.State, _ uint64) { active = s.Features() })
	return active
}

// featuresFor returns the features that some settings need.
func featuresFor(s table.Settings) blockstore.Features {
	features := blockstore.FeaturePool
	if s.Parity {
		features |= blockstore.FeatureParity
	}
	if s.Home != "" {
		features |= blockstore.FeatureOneBox
	}
	return features
}

// storageNodes returns what each storage node has announced. One that is down has no version.
func (t *term) storageNodes() (nodes []raftstore.MemberFeatures) {
	t.view(func(tab *table.Table, _ uint64) {
		for _, listed := range tab.Nodes {
			if !listed.Storage {
				continue
			}
			node := raftstore.MemberFeatures{ID: blockstore.NodeID(listed.ID)}
			if n := t.reports.nodes[listed.ID]; n.up() {
				node.Version, node.Features = n.GetVersion(), blockstore.Features(n.GetFeatures())
			}
			nodes = append(nodes, node)
		}
	})
	return nodes
}

// holdBackShards keeps shards out of a table without parity. Disks have such shards if dfs node recover has taken the
// state back to before the first --parity. Their node keeps them, and reports them again.
func (t *term) holdBackShards(in *poolpb.ReportRequest) {
	isShard := func(c *poolpb.StrayCopy) bool { return c.Copy.GetShard() != 0 }
	if slices.ContainsFunc(in.Strays, isShard) && !t.features().Has(blockstore.FeatureParity) {
		t.shardsFound.Store(true)
		in.Strays = slices.DeleteFunc(in.Strays, isShard)
	}
}

// activateForShards activates parity after holdBackShards has found shards.
func (t *term) activateForShards(ctx context.Context) {
	var isDue bool
	t.view(func(tab *table.Table, _ uint64) { isDue = t.shardsFound.Swap(false) && enabled(tab) })
	if !isDue {
		return
	}
	if err := t.Activator.Activate(ctx, upgrade.Request{Features: blockstore.FeatureParity}); err != nil {
		t.Log.Warn("the disks have shards of parity, which the cluster cannot use yet", "error", err)
	}
}
