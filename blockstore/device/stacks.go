package device

import (
	"dfs/blockstore"
	"dfs/internal/errors"
	"dfs/internal/pagemem"
)

var _ blockstore.StackDevice = (*Device)(nil)

// stackCopier reads and writes stacks for a catch-up.
type stackCopier struct{ d *Device }

// Stacks is blockstore.StackDevice's. It also works on an incomplete device.
func (d *Device) Stacks(after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, error) {
	if err := d.enter(); err != nil {
		return nil, err
	}
	defer d.leave()
	page, err := d.listAfter(after, limit)
	return chunkInfos(page), err
}

// nextGeneration returns the first run [lo, hi) of layers from start on that no snapshot separates and that changes a
// block. The run is empty if there is none.
func (e *entry) nextGeneration(set *snapshotSet, start int) (lo, hi int) {
	for lo = start; lo < e.depth(); lo = hi {
		hi = e.generationEnd(set, lo)
		if present, holes := e.changes(lo, hi); !present.or(holes).empty() {
			return lo, hi
		}
	}
	return lo, lo
}

// ReadLayer is blockstore.StackDevice's. It returns the layers of one generation as a single layer, so the result does
// not depend on what has been folded.
func (d *Device) ReadLayer(id blockstore.ChunkID, from blockstore.View) (blockstore.Layer, []BadBlock, error) {
	if id.Chunk > chunkMax {
		return blockstore.Layer{}, nil, errors.New(errors.KindInvalid, "device: there is no chunk %d", id.Chunk)
	}
	if err := d.enterComplete(); err != nil {
		return blockstore.Layer{}, nil, err
	}
	defer d.leave()
	n := chunkBlocks(id.Chunk)
	v := view{p: piece{id: id, hi: n}, data: pagemem.Make(n * blockSize)}
	l, err := stackCopier{d}.readGeneration(&v, from)
	if err != nil {
		return blockstore.Layer{}, nil, err
	}
	var bad []BadBlock
	l.ChunkData, bad = v.pack()
	return l, bad, nil
}

func (s stackCopier) readGeneration(v *view, from blockstore.View) (blockstore.Layer, error) {
	id, l := v.p.id, blockstore.Layer{From: from, Birth: from}
	c, err := s.d.lockShared(id)
	if err != nil {
		return l, err
	}
	defer s.d.unlockShared(c)
	e, set, n := &c.entry, s.d.snapshots.Load(), chunkBlocks(id.Chunk)
	if err := set.check(from); err != nil {
		return l, err
	}
	if e.birth > set.index {
		return l, errors.New(errors.KindUnavailable, "device %s: chunk %d of vdisk %d is ahead of the declared "+
			"snapshots: let the redo finish first", s.d.dir, id.Chunk, id.VDisk)
	}
	lo, hi := e.nextGeneration(set, e.bornBefore(uint64(from)))
	if lo < hi {
		l.Birth = blockstore.View(set.generationOf(e.layer(lo).birth))
	}
	if _, holes := e.changes(lo, hi); !holes.empty() {
		l.Holes = holes.bitmap(n)
	}
	if nextLo, nextHi := e.nextGeneration(set, hi); nextLo < nextHi {
		l.Next = set.oldestSeeing(uint64(l.Birth))
	}
	return l, v.readLayers(s.d, c, lo, hi)
}

// PutLayer is blockstore.StackDevice's. Its errors are those of PutChunk.
//
// A stack is written to new windows, so a crash leaves either the old stack or a part of the new one with last index 0.
func (d *Device) PutLayer(l blockstore.Layer) error {
	s := stackCopier{d}
	if err := s.checkLayer(&l); err != nil {
		return err
	}
	if l.Birth == 0 && l.Next == 0 {
		return d.PutChunk(l.ChunkData)
	}
	return d.catchUp(func() error { return s.putLayer(&l) })
}

// checkLayer returns KindInvalid for a layer that is impossible or out of order.
func (s stackCopier) checkLayer(l *blockstore.Layer) error {
	if err := checkChunk(&l.ChunkData); err != nil {
		return err
	}
	invalid := errors.New(errors.KindInvalid, "device: layer %d of chunk %d of vdisk %d is impossible or out of order",
		l.Birth, l.Chunk, l.VDisk)
	if len(l.Holes) != 0 && len(l.Holes) != len(l.Present) || l.Birth < l.From || l.Next != 0 && l.Next <= l.Birth {
		return invalid
	}
	written, holes := slotsOf(l.Present).or(slotsOf(l.Lost)), slotsOf(l.Holes)
	if !written.and(holes).empty() || l.Next != 0 && written.or(holes).empty() || l.From == 0 && !holes.empty() {
		return invalid
	}
	if l.From == 0 {
		return nil
	}
	if err := s.d.enter(); err != nil {
		return err
	}
	defer s.d.leave()
	e, found, err := s.d.lookup(l.ChunkID)
	if err == nil && (!found || e.last != 0 || e.birth >= uint64(l.From) || !s.d.incomplete.Load()) {
		return invalid
	}
	return err
}

func (s stackCopier) putLayer(l *blockstore.Layer) error {
	if err := snapshotKeeper(s).allowLayers(); err != nil {
		return err
	}
	c, err := s.d.lockEntry(l.ChunkID)
	if err != nil {
		return err
	}
	defer s.d.unlock(c)
	if l.From == 0 {
		s.d.dropStack(c)
	}
	if err := s.d.push(c, uint64(l.Birth)); err != nil {
		return err
	}
	c.entry.holes = slotsOf(l.Holes)
	last := l.LastIndex
	if l.Next != 0 {
		last = 0
	}
	if len(l.Data) == 0 && countBits(l.Lost) == 0 {
		s.d.dropTop(c, last)
		return nil
	}
	if err := s.d.fillTop(c, &l.ChunkData); err != nil {
		return err
	}
	s.d.setEntry(c, last)
	return nil
}
