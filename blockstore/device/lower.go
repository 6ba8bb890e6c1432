package device

import (
	"sync"

	"dfs/blockstore"
)

// layerID names one layer of a chunk.
type layerID struct {
	blockstore.ChunkID
	birth uint64
}

func (c *chunk) top() layerID { return layerID{c.id, c.entry.birth} }

// inheritedSums caches, for each slot, the checksum of the block that shows through just below the top layer. It is
// filled one layer at a time, also by readers that share the chunk's lock.
type inheritedSums struct {
	mu   sync.Mutex
	sums []byte // sumAbsent: not loaded. An entry is written once; setStack discards the slice
}

// openLayer returns an uncached chunk that stands for one layer, with its checksums loaded. The caller holds the lock
// of the cached chunk.
func (d *Device) openLayer(id blockstore.ChunkID, l *entry) (*chunk, error) {
	c := &chunk{id: id, entry: *l, known: true}
	return c, d.load(c)
}

// sumsOf returns checksums that are valid for the given slots of layer i of c. None of the layers below n hides these
// slots.
func (c *chunk) sumsOf(d *Device, i, n int, slots slotSet) ([]byte, error) {
	top := len(c.entry.below)
	if i == top {
		return c.sums, nil
	}
	if n < top {
		l, err := d.openLayer(c.id, c.entry.layer(i))
		return l.sums, err
	}
	cache := &c.inherited
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.sums == nil {
		cache.sums = make([]byte, chunkBlocks(c.id.Chunk)*sumSize)
	}
	if first, _ := slots.bounds(); sumAt(cache.sums, first) != sumAbsent {
		return cache.sums, nil
	}
	l, err := d.openLayer(c.id, c.entry.layer(i))
	if err != nil {
		return nil, err
	}
	present, holes := c.entry.overlay(i+1, top)
	for slot := range l.entry.present.without(present.or(holes)).all {
		setSumAt(cache.sums, slot, sumAt(l.sums, slot))
	}
	return cache.sums, nil
}

// readBase reads the block that a partial write changes, and reports how it fits. If the block comes from a lower layer,
// the top layer takes over its checksum and what is known of its damage.
func (c *chunk) readBase(d *Device, slot int, buf []byte) (fit, error) {
	i := c.entry.provider(c.entry.depth(), slot)
	if i < 0 || i == len(c.entry.below) {
		return d.readSlot(c, slot, buf, false)
	}
	only := slotRange(slot, slot+1)
	sums, err := c.sumsOf(d, i, c.entry.depth(), only)
	if err != nil {
		return unfit, err
	}
	lower, stored := &c.entry.below[i], sumAt(sums, slot)
	c.setSum(slot, stored)
	d.suspects.copySlots(layerID{c.id, lower.birth}, c.top(), only)
	v := view{p: piece{id: c.id, lo: slot, hi: slot + 1}, data: buf}
	if err := v.readSparse(d, extent{lower.win, slot, slot + 1}); err != nil {
		return unfit, err
	}
	if v.failed[0] {
		clear(buf)
		return unread, nil
	}
	return compareSum(stored, blockSum(c.id.VDisk, chunkFirst(c.id.Chunk)+uint64(slot), buf)), nil
}
