package device

import "slices"

// share is the slots that one layer contributes to a read.
type share struct {
	layer int
	slots slotSet
}

// readLayers reads p from the layers [lo, hi) of c into dst. Blocks that these layers lack become zeros. The caller holds
// the chunk's lock.
func (d *Device) readLayers(c *chunk, p piece, lo, hi int, dst []byte, medium bool) (*view, error) {
	v := &view{p: p, stack: c.entry, layers: hi, snapshots: d.snapshots.Load()}
	shares := make([]share, 0, 4)
	missing := slotRange(p.lo, p.hi)
	absent := missing
	for i := hi - 1; i >= lo && !missing.empty(); i-- {
		l := c.entry.layer(i)
		if slots := l.present.and(missing); !slots.empty() {
			shares, absent = append(shares, share{i, slots}), absent.without(slots)
		}
		missing = missing.without(l.cover())
	}
	r := layerRead{d: d, c: c, v: v, dst: dst, medium: medium}
	for n, s := range slices.Backward(shares) {
		if err := r.readShare(s, n == len(shares)-1); err != nil {
			return nil, err
		}
	}
	for from, to := range absent.runs {
		clear(r.buffer(from, to))
	}
	return v, nil
}

// layerRead fills a view and its data.
type layerRead struct {
	d      *Device
	c      *chunk
	v      *view
	dst    []byte
	medium bool
}

// buffer returns the part of dst for the slots [lo, hi).
func (r *layerRead) buffer(lo, hi int) []byte {
	return r.dst[(lo-r.v.p.lo)*blockSize : (hi-r.v.p.lo)*blockSize]
}

// readShare reads the blocks of one layer. The first share takes a single read across its gaps, which the later shares
// overwrite.
func (r *layerRead) readShare(s share, first bool) error {
	sums, err := r.d.sumsOf(r.c, s.layer, r.v.layers, s.slots)
	if err != nil {
		return err
	}
	var late map[int][]byte
	if s.layer == len(r.c.entry.below) {
		late = r.c.late.data
	}
	stored := s.slots
	for slot := range s.slots.all {
		r.v.sums[slot-r.v.p.lo] = sumAt(sums, slot)
		if late[slot] != nil {
			stored.remove(slot)
		}
	}
	extents := stored
	if first {
		extents = slotRange(stored.bounds())
	}
	for lo, hi := range extents.runs {
		if err := r.readExtent(r.c.entry.layer(s.layer).win, lo, hi, stored); err != nil {
			return err
		}
	}
	for slot := range s.slots.without(stored).all {
		copy(r.buffer(slot, slot+1), late[slot])
	}
	return nil
}

// readExtent reads the slots [lo, hi) of a window. If the disk cannot, it finds out which of the wanted slots fail.
func (r *layerRead) readExtent(w window, lo, hi int, wanted slotSet) error {
	f, at, err := r.d.files.data(w)
	if err != nil {
		return err
	}
	if err := f.read(r.buffer(lo, hi), at+int64(lo)*blockSize, r.medium); !mediumError(err) {
		return err
	}
	for slot := range wanted.and(slotRange(lo, hi)).all {
		if err := f.read(r.buffer(slot, slot+1), at+int64(slot)*blockSize, r.medium); mediumError(err) {
			r.v.failed[slot-r.v.p.lo] = true
		} else if err != nil {
			return err
		}
	}
	return nil
}
