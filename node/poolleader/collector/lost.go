package collector

import (
	"context"
	"maps"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// searchPauseFactor is the pause after a search of all maps, in multiples of the time that the search took.
const searchPauseFactor = 10

// lostSlots are dropped slots whose owners no copy can name. A copy may still have most of such a slot's blocks.
type lostSlots map[slot.SegmentID]slot.Set

// collectLost frees the lost slots to which no map of any file points. One search serves all segments.
func (c *Collector) collectLost(ctx context.Context, t *table.Table, lost lostSlots, index uint64) error {
	began := time.Now()
	if len(lost) == 0 || began.Before(c.nextSearch) {
		return nil
	}
	defer func() { c.nextSearch = time.Now().Add(searchPauseFactor * time.Since(began)) }()
	live, err := c.search(ctx, blockstore.Live, lost, index)
	c.stopUnlessRevived(live, index)
	if _, stopped := c.Status(); err != nil || stopped != "" {
		return err
	}
	for _, v := range c.cluster.Snapshots() {
		if len(lost) == 0 {
			break
		}
		held, err := c.search(ctx, v, lost, index)
		if errors.Is(err, errors.KindCorrupt) { // the damaged map may point to any of them, and a snapshot never changes
			for id, slots := range lost {
				c.remember(id, heldSlots{v, slots, byHolders{}})
			}
			return nil
		} else if err != nil {
			return err
		}
		for _, info := range held {
			blocks := byHolders{{oldest: v}: uint64(info.Mask.Count())}
			c.remember(info.Segment, heldSlots{v, slot.SetOf(info.Slot), blocks})
			lost[info.Segment] = lost[info.Segment].Minus(slot.SetOf(info.Slot))
		}
		maps.DeleteFunc(lost, func(_ slot.SegmentID, slots slot.Set) bool { return slots == "" })
	}
	var changes []table.Change
	for id, slots := range lost {
		changes = append(changes, table.FreeSlots{Segment: id, Slots: slots, Revived: t.Segment(id).Revived})
	}
	if len(changes) == 0 {
		return nil
	}
	return c.cluster.Propose(ctx, changes...)
}

// search returns the lost slots to which a view points. It fails at a page or pointer that it cannot read, because
// that may point to any of them.
func (c *Collector) search(ctx context.Context, v blockstore.View, lost lostSlots,
	index uint64) (used []slot.Info, err error) {
	err = c.cluster.EachPage(ctx, v, index, func(at filemap.PageAddr) error {
		page, err := c.cluster.Page(ctx, v, at, index)
		if err != nil {
			return err
		}
		for e, err := range at.Entries(page) {
			if err != nil {
				return err
			}
			if lost[e.Segment].Has(e.Slot) {
				used = append(used, slot.Info{Ref: e.Ref, Owner: e.Owner, Mask: e.Mask})
			}
		}
		return nil
	})
	return used, err
}
