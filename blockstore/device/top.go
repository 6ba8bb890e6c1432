package device

import (
	"dfs/blockstore"
)

// Records change only the top layer of a stack. So a chunk in memory has checksums, late blocks and runs behind for
// that layer alone. The functions of this file replace the top layer or the whole stack. They need the chunk's lock.

// lockEntry pins id and locks it with its entry loaded and nothing behind. Its checksums may not be loaded.
func (d *Device) lockEntry(id blockstore.ChunkID) (*chunk, error) {
	c := d.cache.pin(id)
	c.mu.Lock()
	err := d.await(c) // the window may go to another chunk
	c.ahead.lo, c.ahead.hi = 0, 0
	if err == nil {
		err = d.loadEntry(c)
	}
	if err != nil {
		d.unlock(c)
		return nil, err
	}
	return c, nil
}

// setStack makes e the chunk's entry, and invalidates what was cached for the previous one. Nothing is late or behind.
func (d *Device) setStack(c *chunk, e entry) {
	c.entry, c.known, c.counted = e, true, e.cover()
	c.sums, c.inherited.sums, c.saved = nil, nil, saved{}
	d.cache.weigh(c)
}

// openTop gives c a top layer that the record at index may change. It returns false if the record must be skipped:
// the stack was copied from a replica that was past a later snapshot, so its layers contain the record already.
func (d *Device) openTop(c *chunk, index uint64) (writable bool, err error) {
	if c.entry.birth > index {
		d.setEntry(c, index)
		return false, nil
	}
	if generation := d.snapshots.Load().generation(); c.entry.birth < generation {
		if err = d.punchLate(c); err == nil {
			err = d.push(c, generation)
		}
	}
	return err == nil, err
}

// push freezes the top layer of c and puts an empty one above it. The caller fills or drops that layer.
func (d *Device) push(c *chunk, birth uint64) error {
	if err := d.await(c); err != nil {
		return err
	}
	c.ahead.lo, c.ahead.hi = 0, 0
	if err := d.writeLate(c); err != nil {
		return err
	}
	d.setStack(c, c.entry.pushed(birth))
	return nil
}

// dropTop removes all blocks of the top layer, and the layer itself unless it has holes.
func (d *Device) dropTop(c *chunk, index uint64) {
	d.suspects.forgetLayer(c.top())
	d.forgetLate(c)
	e, freed := c.entry, c.entry.win
	e.win, e.present, e.flags, e.last = noWindow, slotSet{}, 0, index
	d.ledger.changeTop(&e, c.counted)
	if e.holes.empty() {
		e = stackOf(e.below, index)
	}
	d.setStack(c, e)
	d.publish(c, freed)
}

// dropChunk removes a chunk with all its layers, without a look at its checksums.
func (d *Device) dropChunk(id blockstore.ChunkID) error {
	c, err := d.lockEntry(id)
	if err != nil {
		return err
	}
	defer d.unlock(c)
	d.dropStack(c)
	return nil
}

func (d *Device) dropStack(c *chunk) {
	if !c.entry.exists() {
		return
	}
	var freed []window
	for _, l := range c.entry.layers() {
		d.suspects.forgetLayer(layerID{c.id, l.birth})
		freed = append(freed, l.win)
	}
	d.forgetLate(c)
	d.replaceStack(c, nil, freed)
}

// replaceStack gives c other layers and keeps its last index. Nothing is late or behind.
func (d *Device) replaceStack(c *chunk, layers []entry, freed []window) {
	e := stackOf(layers, c.entry.last)
	d.ledger.addStack(&c.entry, -1)
	d.ledger.addStack(&e, 1)
	d.setStack(c, e)
	d.publish(c, freed...)
}

// setEntry notes that the record at index has changed the top layer of c.
func (d *Device) setEntry(c *chunk, index uint64) {
	c.entry.last = index
	d.ledger.changeTop(&c.entry, c.counted)
	c.counted = c.entry.cover()
	d.publish(c)
}

// publish puts the chunk's entry into the delta, and the windows that it has given up into quarantine. They stay there
// until a checkpoint that does not name them is finished, because a restart would still look for the chunk in them.
func (d *Device) publish(c *chunk, freed ...window) {
	d.mapMu.Lock()
	defer d.mapMu.Unlock()
	d.delta.set(c.id, c.entry)
	for _, w := range freed {
		if w != noWindow {
			d.freed = append(d.freed, w)
			d.quarantine.Add(int64(w.class().blocks()) * blockSize)
		}
	}
}
