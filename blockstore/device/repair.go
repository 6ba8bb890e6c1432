package device

import (
	"dfs/blockstore"
	"dfs/internal/pagemem"
)

// repair replaces the version of a block that bad.View reads now. Folds may have moved it since it was found.
func (d *Device) repair(bad BadBlock, data []byte, present bool) (done bool, err error) {
	p := pieceAt(bad.Addr)
	c, err := d.lock(p.id)
	if err != nil {
		return false, err
	}
	defer d.unlock(c)
	slot := p.lo
	i := c.entry.provider(c.entry.seenBy(bad.View), slot)
	if i < 0 || !d.snapshots.Load().has(bad.View) {
		return false, nil
	}
	l := c
	if i < len(c.entry.below) {
		if l, err = d.openLayer(c.id, &c.entry.below[i]); err != nil {
			return false, err
		}
	}
	changed := bad.View == blockstore.Live && c.entry.last != bad.LastIndex // data may be from before the change
	if changed && (!present || sumAt(l.sums, slot) != bad.Sum || !d.Fits(bad, data)) {
		return false, nil
	}
	if good, err := d.isGood(l, slot); good || err != nil {
		return false, err
	}
	d.suspects.forget(l.top(), slot)
	c.saved, c.inherited.sums = saved{}, nil // an image may be of the bad content
	if !present {
		return true, d.removeBlock(c, l, i, slot)
	}
	setSumAt(l.sums, slot, blockSum(bad.VDisk, bad.Block, data))
	if err := d.writeData(l, slot, [][]byte{data}); err != nil {
		return false, err
	}
	return true, d.writeSums(l, slot, slot+1)
}

// isGood reports whether a block fits its checksum both in the host's cache and on the disk.
func (d *Device) isGood(l *chunk, slot int) (bool, error) {
	buf := pagemem.Make(blockSize)
	f, err := d.readSlot(l, slot, buf, false)
	if err == nil && f == fits {
		f, err = d.readSlot(l, slot, buf, true)
	}
	return f == fits, err
}

// removeBlock trims one slot in layer i of c, for which l stands.
func (d *Device) removeBlock(c, l *chunk, i, slot int) error {
	layers := c.entry.layers()
	layers[i].present.remove(slot)
	if c.entry.provider(i, slot) >= 0 {
		layers[i].holes.add(slot)
	}
	if !layers[i].present.empty() {
		setSumAt(l.sums, slot, sumAbsent)
		if err := d.writeSums(l, slot, slot+1); err != nil {
			return err
		}
		if err := d.punch(l, slot, slot+1); err != nil {
			return err
		}
	}
	kept, freed := compact(layers)
	d.replaceStack(c, kept, freed)
	return nil
}
