package device

import "slices"

// share is the slots that one layer contributes to a read.
type share struct {
	layer int
	slots slotSet
}

// extent is the slots [lo, hi) of a window.
type extent struct {
	win    window
	lo, hi int
}

// sparse reports whether a layer of a stack is mostly gaps. The host's read-ahead would fill its cache with them.
func (e *entry) sparse(i int) bool {
	l := e.layer(i)
	return len(e.below) > 0 && 2*uint64(l.present.count()) < l.win.class().blocks()
}

// readLayers reads the view's piece from the layers [lo, hi) of c. Blocks that these layers lack become zeros. The
// caller holds the chunk's lock.
func (v *view) readLayers(d *Device, c *chunk, lo, hi int) error {
	v.stack, v.layers, v.snapshots = c.entry, hi, d.snapshots.Load()
	shares := make([]share, 0, 4)
	missing := slotRange(v.p.lo, v.p.hi)
	absent := missing
	for i := hi - 1; i >= lo && !missing.empty(); i-- {
		l := c.entry.layer(i)
		if slots := l.present.and(missing); !slots.empty() {
			shares, absent = append(shares, share{i, slots}), absent.without(slots)
		}
		missing = missing.without(l.cover())
	}
	for n, s := range slices.Backward(shares) {
		if err := v.readShare(d, c, s, n == len(shares)-1); err != nil {
			return err
		}
	}
	for from, to := range absent.runs {
		clear(v.buffer(from, to))
	}
	return v.readPrefetched(d)
}

// buffer returns the part of the view's data for the slots [lo, hi).
func (v *view) buffer(lo, hi int) []byte {
	return v.data[(lo-v.p.lo)*blockSize : (hi-v.p.lo)*blockSize]
}

// readShare reads the blocks of one layer. The first share takes a single read across its gaps, which the later shares
// overwrite.
func (v *view) readShare(d *Device, c *chunk, s share, first bool) error {
	sums, err := c.sumsOf(d, s.layer, v.layers, s.slots)
	if err != nil {
		return err
	}
	var late map[int][]byte
	if s.layer == len(c.entry.below) {
		late = c.late.data
	}
	stored := s.slots
	for slot := range s.slots.all {
		v.sums[slot-v.p.lo] = sumAt(sums, slot)
		if late[slot] != nil {
			stored.remove(slot)
		}
	}
	extents, sparse := stored, c.entry.sparse(s.layer)
	if first && !sparse {
		extents = slotRange(stored.bounds())
	}
	for lo, hi := range extents.runs {
		x := extent{c.entry.layer(s.layer).win, lo, hi}
		if sparse && !v.medium {
			err = v.readOrPrefetch(d, x)
		} else {
			err = v.readExtent(d, x, stored)
		}
		if err != nil {
			return err
		}
	}
	for slot := range s.slots.without(stored).all {
		copy(v.buffer(slot, slot+1), late[slot])
	}
	return nil
}

// readOrPrefetch reads an extent if the host has it cached. Otherwise it starts the disk's read and leaves the extent
// for later, so that the disk works on all layers at once.
func (v *view) readOrPrefetch(d *Device, x extent) error {
	f, at, err := d.files.data(x.win)
	if err == nil && !f.readOrPrefetch(v.buffer(x.lo, x.hi), at+int64(x.lo)*blockSize) {
		v.prefetched = append(v.prefetched, x)
	}
	return err
}

func (v *view) readPrefetched(d *Device) error {
	for _, x := range v.prefetched {
		if err := v.readExtent(d, x, slotRange(x.lo, x.hi)); err != nil {
			return err
		}
	}
	return nil
}

// readSparse reads one extent without the host's read-ahead.
func (v *view) readSparse(d *Device, x extent) error {
	if err := v.readOrPrefetch(d, x); err != nil {
		return err
	}
	return v.readPrefetched(d)
}

// readExtent reads an extent. If the disk cannot, it finds out which of the wanted slots fail.
func (v *view) readExtent(d *Device, x extent, wanted slotSet) error {
	f, at, err := d.files.data(x.win)
	if err != nil {
		return err
	}
	p, off := v.buffer(x.lo, x.hi), at+int64(x.lo)*blockSize
	if err := f.read(p, off, v.medium || f.bypassesCache(p, off)); !mediumError(err) {
		return err
	}
	for slot := range wanted.and(slotRange(x.lo, x.hi)).all {
		if err := f.read(v.buffer(slot, slot+1), at+int64(slot)*blockSize, v.medium); mediumError(err) {
			v.failed[slot-v.p.lo] = true
		} else if err != nil {
			return err
		}
	}
	return nil
}
