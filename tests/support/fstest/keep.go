package fstest

import (
	"maps"
	"slices"

	"dfs/blockstore"
	"dfs/wal"
)

// zeros is the content of blocks that were zeroed and not written since: it is not written.
var zeros [wal.BlockSize]byte

// Keep makes the device keep what it holds now, and behind each record from now on, for Kept.
func (d *Disk) Keep() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.kept = []*Disk{d.cloneLocked()}
}

// Kept returns, for each record since Keep, what the device held behind it, as it is when all writers have crashed there and are fenced;
// the first is from before any record.
func (d *Disk) Kept() []*Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.kept[:len(d.kept):len(d.kept)]
}

// Clone copies what the device holds; its writers are fenced.
func (d *Disk) Clone() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cloneLocked()
}

// cloneLocked copies what the device holds; its writers are fenced.
func (d *Disk) cloneLocked() *Disk {
	c := &Disk{blocks: make(map[wal.Addr]*[wal.BlockSize]byte, len(d.blocks)), index: d.index + 1, capacity: d.capacity, used: d.used, nextIno: d.nextIno,
		nextWr: d.nextWr, writers: map[blockstore.WriterID]*Store{}, retired: append([]blockstore.WriterID(nil), d.retired...), cutAfter: -1}
	for a, b := range d.blocks {
		if b == &zeros {
			c.blocks[a] = b
			continue
		}
		data := *b
		c.blocks[a] = &data
	}
	c.retired = slices.AppendSeq(c.retired, maps.Keys(d.writers))
	c.pool = d.pool.cloneFor(c)
	return c
}
