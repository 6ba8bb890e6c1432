package poolleader

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/node/upgrade"
	"dfs/internal/pool/table"
	"dfs/internal/wire/poolpb"
)

func (t *term) hasParity() bool { return t.isActive(blockstore.FeatureParity) }

func (t *term) isActive(feature blockstore.Features) (active bool) {
	t.Replica.View(func(s *blockstore.State, _ uint64) { active = s.Features().Has(feature) })
	return active
}

// inactive returns the features that must be checked and activated for some settings.
func (t *term) inactive(s table.Settings) (features blockstore.Features) {
	t.view(func(tab *table.Table, _ uint64) {
		if !enabled(tab) {
			features = blockstore.FeaturePool
		}
	})
	if s.Parity && !t.hasParity() {
		features |= blockstore.FeatureParity
	}
	if s.Home != "" && !t.isActive(blockstore.FeatureOneBox) {
		features |= blockstore.FeatureOneBox
	}
	return features
}

// checkNodes names a member or a storage node that may lack one of the features.
func (t *term) checkNodes(ctx context.Context, features blockstore.Features) (err error) {
	if features == 0 {
		return nil
	}
	for _, m := range t.Replica.MemberFeatures(ctx) {
		if err := checkNode(string(m.ID), m.Version, m.Features, features); err != nil {
			return err
		}
	}
	if features.Has(blockstore.FeatureParity) || features.Has(blockstore.FeatureOneBox) {
		t.view(func(tab *table.Table, _ uint64) { err = t.reports.checkStorageNodes(tab, features) })
	}
	if err == nil {
		t.Replica.View(func(s *blockstore.State, _ uint64) { err = s.Require(blockstore.SupportedFeatures) })
	}
	return err
}

func (r *reportSet) checkStorageNodes(tab *table.Table, features blockstore.Features) error {
	for _, listed := range tab.Nodes {
		if !listed.Storage {
			continue
		}
		n := r.nodes[listed.ID]
		if !n.up() {
			n = &nodeReport{}
		}
		if err := checkNode(listed.ID, n.GetVersion(), blockstore.Features(n.GetFeatures()), features); err != nil {
			return err
		}
	}
	return nil
}

// checkNode takes an empty version for a node that does not reply.
func checkNode(id, version string, has, wanted blockstore.Features) error {
	name := "parity"
	switch {
	case wanted.Has(blockstore.FeatureOneBox):
		name = "a pool across disks"
	case wanted.Has(blockstore.FeaturePool):
		name = "the pool"
	case wanted.Has(blockstore.FeatureEncryption):
		name = "encryption"
	}
	return upgrade.CheckNode(id, version, has, wanted, name)
}

// activate activates features, if every member and session supports them.
func (t *term) activate(ctx context.Context, features blockstore.Features) error {
	for began := time.Now(); features != 0; {
		last, err := upgrade.ClearSessions(ctx, t.Sessions, features, false)
		if err == nil {
			err = t.Replica.ActivateFeatures(ctx, features, last)
		}
		if !errors.Is(err, errors.KindAgain) || time.Since(began) > lateAfter || retry.Sleep(ctx, roundPause) != nil {
			return err
		}
	}
	return nil
}

// addRevival activates revival where one-box is active, so that a restore needs no room for copies. Every binary that
// knows one-box knows revival, so nobody is shut out, and no node or session needs a check. Each round of healing calls
// it too, because release 0.7 activates one-box alone.
func (t *term) addRevival(ctx context.Context) {
	if !t.isActive(blockstore.FeatureOneBox) || t.isActive(blockstore.FeatureRevival) {
		return
	}
	const everyWriter = math.MaxUint64
	res, err := t.Replica.Propose(ctx, blockstore.Command{Kind: blockstore.CmdActivateFeatures,
		Value: uint64(blockstore.FeatureRevival), Writer: everyWriter})
	if err = cmp.Or(err, res.Err); err != nil {
		t.Log.Debug("the feature revival was not activated; will retry", "error", err)
	}
}

// checkSessions is the dry run of activate.
func (t *term) checkSessions(ctx context.Context, features blockstore.Features) error {
	if features == 0 {
		return nil
	}
	_, err := upgrade.ClearSessions(ctx, t.Sessions, features, true)
	return err
}

// holdBackShards keeps shards out of a table without parity. Disks have such shards if dfs node recover has taken the
// state back to before the first --parity. Their node keeps them, and reports them again.
func (t *term) holdBackShards(in *poolpb.ReportRequest) {
	isShard := func(c *poolpb.StrayCopy) bool { return c.Copy.GetShard() != 0 }
	if slices.ContainsFunc(in.Strays, isShard) && !t.hasParity() {
		t.shardsFound.Store(true)
		in.Strays = slices.DeleteFunc(in.Strays, isShard)
	}
}

// admitShards activates parity after holdBackShards has found shards.
func (t *term) admitShards(ctx context.Context) {
	if !t.shardsFound.Swap(false) || t.inactive(table.Settings{}) != 0 {
		return
	}
	if err := t.activate(ctx, blockstore.FeatureParity); err != nil {
		t.Log.Warn("the disks have shards of parity, which the cluster cannot use yet", "error", err)
	}
}
