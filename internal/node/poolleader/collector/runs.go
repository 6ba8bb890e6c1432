package collector

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/pool/slot"
)

// byOldest counts blocks by the oldest snapshot that points to them. It is for reports, and decides no freeing.
type byOldest map[blockstore.View]uint64

func (b byOldest) add(oldest blockstore.View, infos []slot.Info) {
	for _, info := range infos {
		b[oldest] += uint64(info.Mask.Count())
	}
}

// findOldest adds slots to which the last of views points. A slot is adopted once and dropped once, so the snapshots
// that point to it are consecutive, and a bisection finds the oldest. An unreadable pointer counts as pointing.
func (c *Collector) findOldest(ctx context.Context, views []blockstore.View, held []slot.Info, index uint64,
	blocks byOldest) {
	if len(views) == 1 || len(held) == 0 {
		blocks.add(views[0], held)
		return
	}
	half := len(views) / 2
	_, newer := split(ctx, c.cluster, views[half-1], held, index)
	newerSlots, _ := total(newer)
	var older []slot.Info
	for _, info := range held {
		if !newerSlots.Has(info.Slot) {
			older = append(older, info)
		}
	}
	c.findOldest(ctx, views[:half], older, index, blocks)
	c.findOldest(ctx, views[half:], newer, index, blocks)
}

// Runs is blockstore.SnapshotUsage.Runs for the slots examined so far. Either end of a run may have been removed since.
func (c *Collector) Runs() map[[2]blockstore.View]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	runs := map[[2]blockstore.View]uint64{}
	for newest, blocks := range c.held {
		for oldest, n := range blocks {
			runs[[2]blockstore.View{oldest, newest}] = n
		}
	}
	return runs
}
