package chunkmap

import (
	"bytes"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/internal/base/errors"
)

// nextEra returns the first run [lo, hi) of layers from start on that no snapshot separates and that changes a
// block. The run is empty if there is none.
func (e *Entry) nextEra(set *SnapshotSet, start int) (lo, hi int) {
	for lo = start; lo < e.Depth(); lo = hi {
		hi = e.eraEnd(set, lo)
		if present, holes := e.changes(lo, hi); !present.Or(holes).Empty() {
			return lo, hi
		}
	}
	return lo, lo
}

func (m *Map) readEra(v *view, from blockstore.View) (blockstore.Layer, error) {
	id, l := v.Piece.ID, blockstore.Layer{From: from, Birth: from}
	c, err := m.lockShared(id)
	if err != nil {
		return l, err
	}
	defer m.unlockShared(c)
	e, set, n := &c.entry, m.snapshots.Load(), geom.ChunkBlocks(id.Chunk)
	if err := set.Check(from); err != nil {
		return l, err
	}
	if e.Birth > set.Index {
		return l, errors.New(errors.KindUnavailable, "device %s: chunk %d of vdisk %d is ahead of the declared "+
			"snapshots: let the redo finish first", m.status.Dir, id.Chunk, id.VDisk)
	}
	lo, hi := e.nextEra(set, e.bornBefore(uint64(from)))
	if lo < hi {
		l.Birth = blockstore.View(set.eraOf(e.Layer(lo).Birth))
	}
	if _, holes := e.changes(lo, hi); !holes.Empty() {
		l.Holes = holes.Bitmap(n)
	}
	if nextLo, nextHi := e.nextEra(set, hi); nextLo < nextHi {
		l.Next = set.oldestSeeing(uint64(l.Birth))
	}
	return l, v.readLayers(m, c, lo, hi)
}

// PutLayer pushes a valid layer of another replica. The lowest one replaces the stack. The header allows layers.
func (m *Map) PutLayer(l *blockstore.Layer) error {
	c, err := m.lockEntry(l.ChunkID)
	if err != nil {
		return err
	}
	defer m.unlock(c)
	if l.From == 0 {
		m.dropStack(c)
	}
	if err := m.push(c, uint64(l.Birth)); err != nil {
		return err
	}
	c.entry.holes = geom.SlotsOf(l.Holes)
	last := l.LastIndex
	if l.Next != 0 {
		last = 0
	}
	if len(l.Data) == 0 && geom.SlotsOf(l.Lost).Empty() {
		m.dropTop(c, last)
		return nil
	}
	if err := m.fillTop(c, &l.ChunkData); err != nil {
		return err
	}
	m.setEntry(c, last)
	return nil
}

// PutChunk replaces a stack by one plain layer with the blocks of in.
func (m *Map) PutChunk(in *blockstore.ChunkData) error {
	c, err := m.lockAhead(in.ChunkID, 0, geom.LargeBlocks)
	if err != nil {
		return err
	}
	defer m.unlock(c)
	if !c.entry.plain() {
		m.dropStack(c)
	}
	c.ForgetLate()
	if err := m.fillTop(c, in); err != nil {
		return err
	}
	m.setEntry(c, in.LastIndex)
	return nil
}

// fillTop replaces the blocks of the top layer of c, which is locked and has nothing late.
func (m *Map) fillTop(c *chunk, in *blockstore.ChunkData) error {
	fresh, err := c.ensureWindow()
	if err != nil {
		return err
	}
	c.entry.Present = geom.SlotSet{}
	c.addPresent(geom.SlotsOf(in.Present).Or(geom.SlotsOf(in.Lost)))
	return c.Fill(in, fresh)
}

// ForgetLastAbove takes its last index from a chunk that is about to get older content, and reports whether it did.
func (m *Map) ForgetLastAbove(older blockstore.ChunkInfo) (bool, error) {
	c, err := m.lockAhead(older.ChunkID, 0, 0)
	if err != nil {
		return false, err
	}
	newer := c.entry.exists() && c.entry.plain() && c.entry.Last > older.LastIndex
	if newer {
		m.setEntry(c, 0)
	}
	m.unlock(c)
	return newer, nil
}

// ReadLayer returns the first era of a stack that view from does not contain, as one layer.
func (m *Map) ReadLayer(id blockstore.ChunkID, from blockstore.View) (blockstore.Layer, []blockstore.BadBlock, error) {
	buf := chunkBuffers.Get().(*chunkBuffer)
	defer chunkBuffers.Put(buf)
	v := buf.viewOf(id)
	l, err := m.readEra(&v, from)
	if err != nil {
		return blockstore.Layer{}, nil, err
	}
	var bad []blockstore.BadBlock
	l.ChunkData, bad = v.pack()
	l.Data = bytes.Clone(l.Data)
	return l, bad, nil
}

// PeekLayer visits the blocks of layer n that the disk can read, without a check. It reports whether the stack has a
// higher layer. A block is valid only during its visit.
func (m *Map) PeekLayer(id blockstore.ChunkID, n int, visit func(block []byte)) (more bool, err error) {
	c, err := m.lockShared(id)
	if err != nil {
		return false, err
	}
	defer m.unlockShared(c)
	if !c.entry.exists() || n >= c.entry.Depth() {
		return false, nil
	}
	buf := chunkBuffers.Get().(*chunkBuffer)
	defer chunkBuffers.Put(buf)
	v := buf.viewOf(id)
	if err := v.readLayers(m, c, n, n+1); err != nil {
		return false, err
	}
	for slot := range v.Piece.Hi {
		if v.Readable(slot) {
			visit(v.Buffer(slot, slot+1))
		}
	}
	return n+1 < c.entry.Depth(), nil
}
