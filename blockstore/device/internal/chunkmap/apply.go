package chunkmap

import (
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/wal"
)

// probeMax: a trim of at most so many chunks asks for each; a longer one lists those there are.
const probeMax = 8

// listPage is how many chunks a long trim takes from the map at a time.
const listPage = 8192

// Apply redoes a valid record as of log index.
func (m *Map) Apply(index uint64, rec *wal.Record) error {
	if err := m.checkEra(index); err != nil {
		return err
	}
	for _, s := range rec.Trims {
		if err := m.eachPiece(s, func(p geom.Piece) error { return m.trimPiece(index, p) }); err != nil {
			return err
		}
	}
	for _, s := range rec.Zeros {
		if s.Count == 0 {
			continue
		}
		lo, hi := geom.ChunkSpan(s)
		for n := lo; n <= hi; n++ {
			if err := m.zeroPiece(index, geom.PieceIn(s, n)); err != nil {
				return err
			}
		}
	}
	rs := m.group(rec.Ranges)
	defer clear(m.sorted) // keep nothing of the record
	for len(rs) > 0 {
		id, n := geom.ChunkOf(rs[0].VDisk, rs[0].Block), 1
		for n < len(rs) && geom.ChunkOf(rs[n].VDisk, rs[n].Block) == id {
			n++
		}
		if err := m.write(index, id, rs[:n]); err != nil {
			return err
		}
		// Not once for all: a record can change parts of thousands of blocks.
		if err := m.windows.LimitLate(); err != nil {
			return err
		}
		rs = rs[n:]
	}
	return nil
}

// eachPiece calls do for the pieces of s whose chunks may be there. It costs by those, not by the length of s.
func (m *Map) eachPiece(s wal.Span, do func(geom.Piece) error) error {
	if s.Count == 0 {
		return nil
	}
	lo, hi := geom.ChunkSpan(s)
	if hi-lo < probeMax {
		for n := lo; n <= hi; n++ {
			if err := do(geom.PieceIn(s, n)); err != nil {
				return err
			}
		}
		return nil
	}
	last := blockstore.ChunkID{VDisk: s.VDisk, Chunk: hi}
	for from := (blockstore.ChunkID{VDisk: s.VDisk, Chunk: lo}); ; {
		page, err := m.list(from, last, listPage)
		if err != nil {
			return err
		}
		for _, l := range page {
			if err := do(geom.PieceIn(s, l.ID.Chunk)); err != nil {
				return err
			}
		}
		if len(page) < listPage || page[len(page)-1].ID == last {
			return nil
		}
		from.Chunk = page[len(page)-1].ID.Chunk + 1
	}
}

func (m *Map) trimPiece(index uint64, p geom.Piece) error {
	c, err := m.lockEntry(p.ID)
	if err != nil {
		return err
	}
	defer m.unlock(c)
	if !c.entry.exists() {
		return nil
	}
	if writable, err := m.openTop(c, index); !writable {
		return err
	}
	if !p.Whole() {
		if err := m.load(c); err != nil {
			return err
		}
	}
	c.entry.holes = c.entry.holes.Or(c.entry.visible(len(c.entry.below)).And(geom.SlotRange(p.Lo, p.Hi)))
	if p.Whole() || c.entry.Win == window.None {
		m.dropTop(c, index)
		return nil
	}
	c.Trim(p.Lo, p.Hi)
	if c.entry.Present = c.entry.Present.Without(geom.SlotRange(p.Lo, p.Hi)); c.entry.Present.Empty() {
		m.dropTop(c, index)
		return nil
	}
	if err := c.WriteSums(p.Lo, p.Hi); err != nil {
		return err
	}
	if err := m.punchSoon(c, p.Lo, p.Hi); err != nil {
		return err
	}
	m.setEntry(c, index)
	return nil
}

func (m *Map) zeroPiece(index uint64, p geom.Piece) error {
	c, err := m.lockAhead(p.ID, 0, geom.LargeBlocks)
	if err != nil {
		return err
	}
	defer m.unlock(c)
	if writable, err := m.openTop(c, index); !writable {
		return err
	}
	fresh, err := m.windowForApply(c)
	if err != nil {
		return err
	}
	if err := c.Zero(p.Lo, p.Hi, fresh); err != nil {
		return err
	}
	c.addPresent(geom.SlotRange(p.Lo, p.Hi))
	m.setEntry(c, index)
	return nil
}

// group returns rs with the ranges of each chunk together, in their order. (Changes of different chunks do not meet.)
// So a block that a record changes in several places is read, summed and written once.
func (m *Map) group(rs []wal.Range) []wal.Range {
	byChunk := func(x, y wal.Range) int {
		return geom.ChunkOf(x.VDisk, x.Block).Compare(geom.ChunkOf(y.VDisk, y.Block))
	}
	if slices.IsSortedFunc(rs, byChunk) {
		return rs
	}
	m.sorted = append(m.sorted[:0], rs...)
	slices.SortStableFunc(m.sorted, byChunk)
	return m.sorted
}

// write applies rs, which all lie in chunk id, in order.
func (m *Map) write(index uint64, id blockstore.ChunkID, rs []wal.Range) error {
	first := geom.ChunkFirst(id.Chunk)
	lo, hi := geom.LargeBlocks, 0
	var partial geom.SlotSet
	for i := range rs {
		slot := int(rs[i].Block - first)
		lo, hi = min(lo, slot), max(hi, slot+1)
		if len(rs[i].Data) < blockSize {
			partial.Add(slot)
		}
	}
	c, err := m.lockAhead(id, lo, hi)
	if err != nil {
		return err
	}
	defer m.unlock(c)
	if writable, err := m.openTop(c, index); !writable {
		return err
	}
	if _, err := m.windowForApply(c); err != nil {
		return err
	}
	if inherited := partial.Without(c.entry.cover()); inherited.Count() > 1 {
		m.prefetch(c, inherited) // lower layers have no read-ahead, so each block would wait for the disk in turn
	}
	base := func(slot int, buf []byte) (window.Fit, error) { return c.readBase(m, slot, buf) }
	written, err := c.Write(rs, lo, hi, base)
	if err != nil {
		return err
	}
	c.addPresent(written)
	m.setEntry(c, index)
	return nil
}
