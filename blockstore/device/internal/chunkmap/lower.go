package chunkmap

import (
	"sync"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
)

// inheritedSums caches, for each slot, the checksum of the block that shows through just below the top layer. It is
// filled one layer at a time, also by readers that share the chunk's lock.
type inheritedSums struct {
	mu   sync.Mutex
	sums []byte // SumAbsent: not loaded. An entry is written once; setStack discards the slice
}

// openLayer returns an uncached chunk that stands for one layer, with its checksums loaded. The caller holds the lock
// of the cached chunk.
func (m *Map) openLayer(id blockstore.ChunkID, l *Entry) (*chunk, error) {
	c := &chunk{Store: m.windows, Chunk: id, entry: *l, known: true}
	c.Reset(l.Win, l.Birth)
	return c, m.load(c)
}

// sumsOf returns checksums that are valid for the given slots of layer i of c. None of the layers below n hides these
// slots.
func (c *chunk) sumsOf(m *Map, i, n int, slots geom.SlotSet) ([]byte, error) {
	top := len(c.entry.below)
	if i == top {
		return c.Sums, nil
	}
	if n < top {
		l, err := m.openLayer(c.Chunk, c.entry.Layer(i))
		return l.Sums, err
	}
	cache := &c.inherited
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.sums == nil {
		cache.sums = make([]byte, geom.ChunkBlocks(c.Chunk.Chunk)*window.SumSize)
	}
	if first, _ := slots.Bounds(); window.SumAt(cache.sums, first) != window.SumAbsent {
		return cache.sums, nil
	}
	l, err := m.openLayer(c.Chunk, c.entry.Layer(i))
	if err != nil {
		return nil, err
	}
	present, holes := c.entry.overlay(i+1, top)
	for slot := range l.entry.Present.Without(present.Or(holes)).All {
		window.SetSumAt(cache.sums, slot, window.SumAt(l.Sums, slot))
	}
	return cache.sums, nil
}

// readBase reads the block that a partial write changes, and reports how it fits.
func (c *chunk) readBase(m *Map, slot int, buf []byte) (window.Fit, error) {
	i := c.entry.provider(c.entry.Depth(), slot)
	if i < 0 || i == len(c.entry.below) {
		return c.ReadSlot(slot, buf, false)
	}
	sums, err := c.sumsOf(m, i, c.entry.Depth(), geom.SlotRange(slot, slot+1))
	if err != nil {
		return window.Unfit, err
	}
	lower := &c.entry.below[i]
	return c.Inherit(lower.Win, lower.Birth, sums, slot, buf)
}
