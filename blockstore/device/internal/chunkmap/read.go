package chunkmap

import (
	"slices"
	"sync"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/pagemem"
	"dfs/wal"
)

// view is a read with the stack and the snapshots that it saw.
type view struct {
	window.Read
	stack     Entry
	layers    int // the read saw the layers below this one
	snapshots *SnapshotSet
	// onlyPresent says that nobody looks at the absent blocks, so they need not become zeros.
	onlyPresent bool
}

type chunkBuffer [geom.LargeBlocks * blockSize]byte

// chunkBuffers serves the walks over all layers, of which most have only a few blocks.
var chunkBuffers = sync.Pool{New: func() any { return (*chunkBuffer)(pagemem.Make(len(chunkBuffer{}))) }}

// viewOf prepares a read of a chunk's present blocks into b.
func (b *chunkBuffer) viewOf(id blockstore.ChunkID) view {
	n := geom.ChunkBlocks(id.Chunk)
	return view{Piece: geom.Piece{ID: id, Hi: n}, Data: b[:n*blockSize], onlyPresent: true}
}

// check returns the blocks that do not fit their checksums.
func (v *view) check() []blockstore.BadBlock {
	bad := v.Verify()
	for i := range bad {
		birth := v.stack.Layer(v.stack.provider(v.layers, geom.PieceAt(bad[i].Addr).Lo)).Birth
		bad[i].LastIndex, bad[i].View, bad[i].Layer = v.stack.Last, v.snapshots.oldestSeeing(birth), birth
	}
	return bad
}

// read fills v under the chunk's lock. What is absent becomes zeros. The result is valid only if v.snapshots has at.
func (v *view) read(m *Map, at blockstore.View) error {
	c, err := m.lockShared(v.Piece.ID)
	if err != nil {
		return err
	}
	defer m.unlockShared(c)
	return v.readLayers(m, c, 0, c.entry.seenBy(at))
}

// pack checks the view of a whole chunk, and moves its good blocks to the front of its data.
func (v *view) pack() (blockstore.ChunkData, []blockstore.BadBlock) {
	id, n, buf := v.Piece.ID, v.Piece.Hi, v.Data
	bad := v.check()
	c := blockstore.ChunkData{Present: make([]byte, (n+7)/8)}
	c.ChunkID, c.LastIndex = id, v.stack.Last
	keep, skip := 0, bad
	for i := range n {
		if len(skip) > 0 && skip[0].Block == geom.ChunkFirst(id.Chunk)+uint64(i) {
			skip = skip[1:]
			continue
		}
		if !v.Present(i) {
			continue
		}
		c.Present[i/8] |= 1 << (i % 8)
		if keep != i {
			copy(buf[keep*blockSize:], buf[i*blockSize:(i+1)*blockSize])
		}
		keep++
	}
	c.Data = buf[:keep*blockSize]
	return c, bad
}

// ReadPiece reads p into dst and sets its bits in present from bit `from` on.
func (m *Map) ReadPiece(at blockstore.View, p geom.Piece, dst, present []byte,
	from int) ([]blockstore.BadBlock, error) {
	v := view{Piece: p, Data: dst}
	err := v.read(m, at)
	if err == nil {
		err = v.snapshots.Check(at)
	}
	if err != nil {
		return nil, err
	}
	for i := range p.Hi - p.Lo {
		if v.Present(p.Lo + i) {
			present[(from+i)/8] |= 1 << ((from + i) % 8)
		}
	}
	return v.check(), nil
}

// Peek reads a block without a check.
func (m *Map) Peek(at blockstore.View, a wal.Addr, dst []byte) (present bool, err error) {
	v := view{Piece: geom.PieceAt(a), Data: dst}
	err = v.read(m, at)
	return err == nil && v.Readable(v.Piece.Lo), err
}

// Presence sets a bit for each present block of span, which is not empty.
func (m *Map) Presence(at blockstore.View, span wal.Span, present []byte) error {
	lo, hi := geom.ChunkSpan(span)
	there, err := m.list(blockstore.ChunkID{VDisk: span.VDisk, Chunk: lo}, blockstore.ChunkID{VDisk: span.VDisk, Chunk: hi}, int(hi-lo+1))
	if err != nil {
		return err
	}
	for _, l := range there {
		p := geom.PieceIn(span, l.ID.Chunk)
		slots := l.Entry.visible(l.Entry.seenBy(at)).And(geom.SlotRange(p.Lo, p.Hi))
		for slot := range slots.All {
			i := geom.ChunkFirst(l.ID.Chunk) + uint64(slot) - span.Block
			present[i/8] |= 1 << (i % 8)
		}
	}
	return m.snapshots.Load().Check(at)
}

// ReadChunk returns the good blocks of a chunk in the live view, and lists the bad ones.
func (m *Map) ReadChunk(id blockstore.ChunkID) (blockstore.ChunkData, []blockstore.BadBlock, error) {
	n := geom.ChunkBlocks(id.Chunk)
	v := view{Piece: geom.Piece{ID: id, Hi: n}, Data: pagemem.Make(n * blockSize)}
	if err := v.read(m, blockstore.Live); err != nil {
		return blockstore.ChunkData{}, nil, err
	}
	c, bad := v.pack()
	if len(c.Data) == 0 && len(bad) == 0 {
		c.LastIndex = 0 // only snapshots may have the chunk
	}
	return c, bad, nil
}

// PrefetchPiece starts the disk's reads of p in the live view. It leaves all errors to the read.
func (m *Map) PrefetchPiece(p geom.Piece) {
	c, err := m.lockShared(p.ID)
	if err != nil {
		return
	}
	defer m.unlockShared(c)
	m.prefetch(c, geom.SlotRange(p.Lo, p.Hi))
}

// prefetch starts the disk's reads of some live blocks of a locked chunk.
func (m *Map) prefetch(c *chunk, missing geom.SlotSet) {
	for i := len(c.entry.below); i >= 0 && !missing.Empty(); i-- {
		l := c.entry.Layer(i)
		for lo, hi := range l.Present.And(missing).Runs {
			m.windows.Prefetch(l.Win, lo, hi)
		}
		missing = missing.Without(l.cover())
	}
}

// part is the slots that one layer contributes to a read.
type part struct {
	layer int
	slots geom.SlotSet
}

// sparse reports whether a layer of a stack is mostly gaps. The host's read-ahead would fill its cache with them.
func (e *Entry) sparse(i int) bool {
	l := e.Layer(i)
	return len(e.below) > 0 && 2*uint64(l.Present.Count()) < l.Win.Class().Blocks()
}

// readLayers reads the view's piece from the layers [lo, hi) of c. Blocks that these layers lack become zeros. The
// caller holds the chunk's lock.
func (v *view) readLayers(m *Map, c *chunk, lo, hi int) error {
	v.stack, v.layers, v.snapshots = c.entry, hi, m.snapshots.Load()
	parts := make([]part, 0, 4)
	missing := geom.SlotRange(v.Piece.Lo, v.Piece.Hi)
	absent := missing
	for i := hi - 1; i >= lo && !missing.Empty(); i-- {
		l := c.entry.Layer(i)
		if slots := l.Present.And(missing); !slots.Empty() {
			parts, absent = append(parts, part{i, slots}), absent.Without(slots)
		}
		missing = missing.Without(l.cover())
	}
	for n, s := range slices.Backward(parts) {
		sums, err := c.sumsOf(m, s.layer, hi, s.slots)
		if err != nil {
			return err
		}
		from := window.Part{Win: c.entry.Layer(s.layer).Win, Slots: s.slots, Sums: sums,
			Sparse: c.entry.sparse(s.layer)}
		if err := v.ReadPart(&c.Window, from, n == len(parts)-1); err != nil {
			return err
		}
	}
	if !v.onlyPresent {
		for from, to := range absent.Runs {
			clear(v.Buffer(from, to))
		}
	}
	return v.ReadPrefetched(m.windows)
}
