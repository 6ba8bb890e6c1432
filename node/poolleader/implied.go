package poolleader

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/wire/poolpb"
	"dfs/node/catalog"
	"dfs/pool/table"
)

// impliedKind marks a cluster that was founded with a pool disk, until its owner chooses the pool's settings. The leader
// then enables parity by itself, and dfs pool enable may replace that.
var impliedKind = catalog.Kind[struct{}]{
	Prefix: "pool/implied", Magic: "dfs-pool-implied", Format: 1, Remedy: "to choose the settings, run dfs pool enable"}

// ImplyParityOp returns the operation that gives a new cluster a pool with parity, once it has two disks that fail apart.
func ImplyParityOp() (blockstore.CatalogOp, error) {
	mark, err := impliedKind.Encode(struct{}{})
	return impliedKind.PutOp("", mark, blockstore.AnyVersion), err
}

func (t *term) isImplied() bool { return impliedKind.Get(t.Replica, "").Version != 0 }

// endImplied records that the owner has chosen the settings.
func (t *term) endImplied(ctx context.Context) error {
	if !t.isImplied() {
		return nil
	}
	return catalog.Commit(ctx, t.Replica, impliedKind.DeleteOp(""))
}

// enableImplied enables an implied pool across boxes, or else across the disks of one box.
func (t *term) enableImplied(ctx context.Context) {
	if !t.isImplied() || !t.changing.TryAcquire(1) {
		return
	}
	defer t.changing.Release(1)
	for _, across := range []poolpb.Across{poolpb.Across_ACROSS_BOXES, poolpb.Across_ACROSS_DISKS} {
		in := &poolpb.ArrangeRequest{Settings: &poolpb.ConfigureRequest{Enable: true}, Parity: 1, Across: across}
		if !t.fitsFirstPool(in) {
			continue
		}
		if err := t.configure(ctx, in, &poolpb.ArrangeResponse{}); err != nil {
			t.Log.Debug("cannot enable the pool yet", "error", err)
		} else {
			t.Log.Info("enabled the pool with parity 1; see dfs pool status")
		}
	}
}

// fitsFirstPool spares the healing loop the time for which configure would wait for further disks.
func (t *term) fitsFirstPool(in *poolpb.ArrangeRequest) bool {
	var isEnabled bool
	t.view(func(tab *table.Table, _ uint64) { isEnabled = enabled(tab) })
	if isEnabled {
		return false
	}
	tab, disks := t.survey()
	next, err := t.chooseSettings(tab, in)
	return err == nil && checkFit(tab, disks, next, true) == nil
}
