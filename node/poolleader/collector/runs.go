package collector

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/fields"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// holders names the snapshots that point to a slot, up to a newest one that the user of this type knows.
type holders struct {
	oldest blockstore.View
	gaps   string // the snapshots in between that do not, as uvarints
}

// byHolders counts blocks by the snapshots that point to them. It is for reports, and decides no freeing.
type byHolders map[holders]uint64

func (b byHolders) add(h holders, infos ...slot.Info) {
	for _, info := range infos {
		b[h] += uint64(info.Mask.Count())
	}
}

func (b byHolders) merge(other byHolders) {
	for h, blocks := range other {
		b[h] += blocks
	}
}

func (b byHolders) subtract(part byHolders) {
	for h, blocks := range part {
		b[h] -= blocks
		if b[h] == 0 {
			delete(b, h)
		}
	}
}

// findHolders counts slots of s to which the last of views points. An unreadable pointer counts as pointing.
func (c *Collector) findHolders(ctx context.Context, s *table.Segment, views []blockstore.View, held []slot.Info,
	index uint64) byHolders {
	blocks := byHolders{}
	if s.Revived > uint64(views[0]) {
		c.findGaps(ctx, views, held, index, blocks)
	} else {
		c.findOldest(ctx, views, held, index, blocks)
	}
	return blocks
}

// findOldest bisects. Without a revival between them, the snapshots that point to a slot are consecutive.
func (c *Collector) findOldest(ctx context.Context, views []blockstore.View, held []slot.Info, index uint64,
	blocks byHolders) {
	if len(views) == 1 || len(held) == 0 {
		blocks.add(holders{oldest: views[0]}, held...)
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

// findGaps reads every snapshot.
func (c *Collector) findGaps(ctx context.Context, views []blockstore.View, held []slot.Info, index uint64,
	blocks byHolders) {
	lacks := make([]slot.Set, len(views))
	for i, v := range views[:len(views)-1] {
		_, unused := split(ctx, c.cluster, v, held, index)
		lacks[i], _ = total(unused)
	}
	for _, info := range held {
		oldest := slices.IndexFunc(lacks, func(s slot.Set) bool { return !s.Has(info.Slot) })
		var gaps []byte
		for i := oldest + 1; i < len(views); i++ {
			if lacks[i].Has(info.Slot) {
				gaps = fields.Append(gaps, uint64(views[i]))
			}
		}
		blocks.add(holders{views[oldest], string(gaps)}, info)
	}
}

// Runs is blockstore.SnapshotUsage.Runs for the slots examined so far, without those of BrokenRuns. Either end of a run
// may have been removed since.
func (c *Collector) Runs() map[[2]blockstore.View]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	runs := map[[2]blockstore.View]uint64{}
	for newest, blocks := range c.held {
		for h, n := range blocks {
			if h.gaps == "" {
				runs[[2]blockstore.View{h.oldest, newest}] = n
			}
		}
	}
	return runs
}

// BrokenRun counts blocks that were revived: some snapshots between their oldest and their newest holder lack them.
type BrokenRun struct {
	Oldest, Newest blockstore.View
	Gaps           []blockstore.View // ascending
	Blocks         uint64
}

// BrokenRuns returns what Runs leaves out. Any of their snapshots may have been removed since.
func (c *Collector) BrokenRuns() (runs []BrokenRun) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for newest, blocks := range c.held {
		for h, n := range blocks {
			if h.gaps != "" {
				runs = append(runs, BrokenRun{Oldest: h.oldest, Newest: newest, Gaps: h.listGaps(), Blocks: n})
			}
		}
	}
	return runs
}

func (h holders) listGaps() (gaps []blockstore.View) {
	for r := (fields.Reader{Rest: []byte(h.gaps)}); r.More(); {
		gaps = append(gaps, blockstore.View(r.Uint()))
	}
	return gaps
}
