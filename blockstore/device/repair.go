package device

import (
	"dfs/blockstore"
	"dfs/internal/pagemem"
)

// repairer finds and replaces damaged blocks in any layer.
type repairer struct{ d *Device }

// repair replaces the version of a block that bad.View reads now. Folds may have moved it since it was found.
func (r repairer) repair(bad BadBlock, data []byte, present bool) (done bool, err error) {
	p := pieceAt(bad.Addr)
	c, err := r.d.lock(p.id)
	if err != nil {
		return false, err
	}
	defer r.d.unlock(c)
	slot := p.lo
	i := c.entry.provider(c.entry.seenBy(bad.View), slot)
	if i < 0 || !r.d.snapshots.Load().has(bad.View) {
		return false, nil
	}
	l := c
	if i < len(c.entry.below) {
		if l, err = r.d.openLayer(c.id, &c.entry.below[i]); err != nil {
			return false, err
		}
	}
	// A snapshot and a write may have moved the block to a new layer since it was found. Check data against that layer.
	bad.Layer = l.entry.birth
	changed := bad.View == blockstore.Live && c.entry.last != bad.LastIndex // data may be from before the change
	if changed && (!present || sumAt(l.sums, slot) != bad.Sum || !r.d.Fits(bad, data)) {
		return false, nil
	}
	if good, err := r.isGood(l, slot); good || err != nil {
		return false, err
	}
	r.d.suspects.forget(l.top(), slot)
	c.saved, c.inherited.sums = saved{}, nil // an image may be of the bad content
	if !present {
		return true, r.removeBlock(c, l, i, slot)
	}
	setSumAt(l.sums, slot, blockSum(bad.VDisk, bad.Block, data))
	if err := r.d.writeData(l, slot, [][]byte{data}); err != nil {
		return false, err
	}
	return true, r.d.writeSums(l, slot, slot+1)
}

// isGood reports whether a block fits its checksum both in the host's cache and on the disk.
func (r repairer) isGood(l *chunk, slot int) (bool, error) {
	buf := pagemem.Make(blockSize)
	f, err := r.d.readSlot(l, slot, buf, false)
	if err == nil && f == fits {
		f, err = r.d.readSlot(l, slot, buf, true)
	}
	return f == fits, err
}

// removeBlock trims one slot in layer i of c, for which l stands.
func (r repairer) removeBlock(c, l *chunk, i, slot int) error {
	layers := c.entry.layers()
	layers[i].present.remove(slot)
	if c.entry.provider(i, slot) >= 0 {
		layers[i].holes.add(slot)
	}
	if !layers[i].present.empty() {
		setSumAt(l.sums, slot, sumAbsent)
		if err := r.d.writeSums(l, slot, slot+1); err != nil {
			return err
		}
		if err := r.d.punch(l, slot, slot+1); err != nil {
			return err
		}
	}
	kept, freed := compact(layers)
	r.d.replaceStack(c, kept, freed)
	return nil
}

// scrubStack reads every block of a chunk that some view contains from the disk itself, and returns the bad ones. It
// locks the chunk for one generation at a time.
func (r repairer) scrubStack(id blockstore.ChunkID, buf []byte) (bad []BadBlock, err error) {
	p := piece{id: id, hi: chunkBlocks(id.Chunk)}
	for birth := uint64(0); ; {
		c, err := r.d.lockShared(id)
		if err != nil {
			return nil, err
		}
		lo, hi := c.entry.nextGeneration(r.d.snapshots.Load(), c.entry.bornBefore(birth))
		v := view{p: p, data: buf, medium: true}
		err = v.readLayers(r.d, c, lo, hi)
		r.d.unlockShared(c)
		if err != nil {
			return nil, err
		}
		if bad = append(bad, v.check()...); hi == v.stack.depth() {
			return bad, nil
		}
		birth = v.stack.layer(hi).birth
	}
}
