package contents

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// Move is a copy of a piece on its way to the pool. The caller sets Ref, and keeps the File until Close.
type Move struct {
	slot.Data
	Current   slot.Mask // the blocks of the copy that equal the piece, as of the copy or of Check
	Overtaken bool      // Check has found that the piece has changed since the copy

	f      *File
	buffer *pieceBuffer
	free   func()          // gives the buffer back
	from   filemap.Pointer // at the time of the copy
	unread slot.Data       // the blocks that ReadPooled has to fill
	change uint64          // Inode.Change at the time of the copy
	ctime  layout.Time     // a salvage restarts Inode.Change
	stale  atomic.Bool     // since then this session has changed the piece, or has released the cluster lock
}

type pieceBuffer = [slot.PieceBytes]byte

var pieceBuffers = sync.Pool{New: func() any { return new(pieceBuffer) }}

// blockOf returns block i of a piece. Its capacity lets the pool's client send adjacent blocks as one.
func blockOf(buffer *pieceBuffer, i int) []byte { return buffer[i*blockSize:][:blockSize] }

func blocksOf(buffer *pieceBuffer, mask slot.Mask) [][]byte {
	blocks := make([][]byte, mask.Count())
	for rank, i := range mask.All() {
		blocks[rank] = blockOf(buffer, i)
	}
	return blocks
}

// moves lists the open Moves of a file.
type moves struct {
	mu   sync.Mutex
	list []*Move
}

// invalidate marks the Moves that overlap the blocks [first, end).
func (ms *moves) invalidate(first, end uint64) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, m := range ms.list {
		if at := m.Piece * slot.PieceBlocks; at < end && first < at+slot.PieceBlocks {
			m.stale.Store(true)
		}
	}
}

// locate returns a piece's pointer and its blocks in the store. The piece's presence is known afterwards, as every
// change of the piece requires.
func (f *File) locate(ctx context.Context, piece uint64) (p filemap.Pointer, stored slot.Mask, err error) {
	const perChunk = presenceChunkBlocks / slot.PieceBlocks
	c, err := f.presenceOf(ctx, piece/perChunk)
	if err != nil {
		return p, 0, err
	}
	p, err = f.Pointer(ctx, piece)
	return p, slot.Mask(c.word(piece%perChunk)) &^ p.Present(), err
}

// Stored returns the blocks of a piece that are in the store.
func (f *File) Stored(ctx context.Context, piece uint64) (slot.Mask, error) {
	_, stored, err := f.locate(ctx, piece)
	return stored, err
}

// BeginMove copies the blocks of a piece that the store or the cache has, and ReadPooled must follow. It returns nil if
// the store has none, unless rewrite asks for a new slot anyway.
func (f *File) BeginMove(ctx context.Context, in *layout.Inode, piece uint64, rewrite bool) (*Move, error) {
	p, stored, err := f.locate(ctx, piece)
	if err != nil || stored == 0 && (!rewrite || p.Mask == 0) {
		return nil, err
	}
	buffer := pieceBuffers.Get().(*pieceBuffer)
	m := &Move{f: f, buffer: buffer, free: func() { pieceBuffers.Put(buffer) }, from: p}
	if err := f.copyStored(ctx, buffer, piece, stored); err != nil {
		return nil, err
	}
	m.open(in, piece, stored|p.Mask)
	unread := f.copyCached(buffer, piece, p.Mask)
	m.unread = slot.Data{Ref: p.Ref, Owner: m.Owner, Mask: unread, Blocks: blocksOf(buffer, unread)}
	return m, nil
}

// copyStored copies stored blocks of a piece to their places in buffer. Those that the cache lacks take one request,
// however scattered they are, because writers wait for the caller's lock.
func (f *File) copyStored(ctx context.Context, buffer *pieceBuffer, piece uint64, stored slot.Mask) error {
	missing := f.copyCached(buffer, piece, stored)
	if missing == 0 {
		return nil
	}
	if err := f.flushZeros(ctx); err != nil {
		return err
	}
	var spans []wal.Span
	for from, to := range runsOf(piece, missing) {
		spans = append(spans, f.span(from, to))
	}
	return f.ss.ReadInto(ctx, f.ino, spans, blocksOf(buffer, missing))
}

// copyCached copies the wanted blocks of a piece that are cached, and returns the others. The copy is no use of those
// blocks: the cache would keep pieces that have just moved, and evict the overwrites that move next.
func (f *File) copyCached(buffer *pieceBuffer, piece uint64, wanted slot.Mask) (missing slot.Mask) {
	if wanted == 0 {
		return 0
	}
	var frames [slot.PieceBlocks]*blockcache.Frame
	f.cache.PeekRun(layout.DataAddr(f.ino, piece*slot.PieceBlocks), frames[:])
	defer f.cache.Unref(frames[:]...)
	for _, i := range wanted.All() {
		if frames[i] != nil {
			copy(blockOf(buffer, i), frames[i].Data())
		} else {
			missing |= 1 << i
		}
	}
	return missing
}

// BeginMoveOf is BeginMove for a caller that has the current bytes of a whole piece. The Move only reads them, and
// calls giveBack when it is closed. Without a Move, giveBack has been called.
func (f *File) BeginMoveOf(ctx context.Context, in *layout.Inode, piece uint64, data *pieceBuffer,
	giveBack func()) (*Move, error) {
	p, stored, err := f.locate(ctx, piece)
	if err != nil || stored != slot.Full {
		giveBack()
		return nil, err
	}
	m := &Move{f: f, buffer: data, free: giveBack, from: p}
	m.open(in, piece, stored)
	return m, nil
}

// open describes the copy, and lists the Move in its file.
func (m *Move) open(in *layout.Inode, piece uint64, mask slot.Mask) {
	m.change, m.ctime = in.Change, in.Ctime
	m.Owner, m.Mask = m.f.owner(piece), mask
	m.Current = mask
	m.Blocks = blocksOf(m.buffer, mask)
	ms := &m.f.moves
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.list = append(ms.list, m)
}

// ReadPooled completes the copy from the piece's old slot, and reports whether it could. It needs no lock, because a
// slot never changes. A piece that has changed meanwhile may have lost its slot, which is no error.
func (m *Move) ReadPooled(ctx context.Context) (complete bool, err error) {
	if m.unread.Mask == 0 {
		return true, nil
	}
	err = m.f.ss.ReadSlots(ctx, []slot.Data{m.unread}, pool.Random)
	if err != nil && m.stale.Load() {
		return false, nil
	}
	return err == nil, err
}

// Check removes the outdated blocks from Current. in is the committed inode, and the file stays locked
// until Edit.Adopt. If the piece may have changed, Check compares the pointer and the stored bytes. So the pieces of a
// busy file can move.
func (m *Move) Check(ctx context.Context, in *layout.Inode) error {
	if !m.stale.Load() || in.Change == m.change && in.Ctime == m.ctime {
		return nil
	}
	m.Current = 0
	p, stored, err := m.f.locate(ctx, m.Piece)
	if err != nil {
		return err
	}
	if hasOtherSlot := p.Mask != 0 && p.Ref != m.from.Ref || p.Mask&^m.from.Mask != 0; hasOtherSlot {
		return nil // a pointer has one slot, so the adoption would lose those blocks
	}
	now := pieceBuffers.Get().(*pieceBuffer)
	defer pieceBuffers.Put(now)
	if err := m.f.copyStored(ctx, now, m.Piece, stored&m.Mask); err != nil {
		return err
	}
	m.Current = p.Mask
	for _, i := range (stored & m.Mask).All() {
		if bytes.Equal(blockOf(now, i), blockOf(m.buffer, i)) {
			m.Current |= 1 << i
		}
	}
	m.Overtaken = p != m.from || m.Current != m.Mask || stored&^m.Mask != 0
	return nil
}

// Close frees the copy. It needs no lock.
func (m *Move) Close() {
	m.free()
	ms := &m.f.moves
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.list = slices.DeleteFunc(ms.list, func(other *Move) bool { return other == m })
}

// Adopt points to the current blocks of a checked Move, which has some, and frees them in the store. Blocks that were
// written since the copy stay there. Cached blocks stay valid. An operation may adopt several pieces.
func (e Edit) Adopt(m *Move) error {
	_, stored, err := e.f.locate(e.ctx, m.Piece)
	if err != nil {
		return err
	}
	if staying := stored &^ m.Current; staying != stored {
		for from, to := range runsOf(m.Piece, slot.Full&^staying) {
			e.c.moved = append(e.c.moved, e.f.span(from, to))
		}
	}
	return e.repoint(m.Piece, func(p filemap.Pointer) filemap.Pointer {
		return filemap.Pointer{Ref: m.Ref, Stored: m.Mask.Count(), Mask: m.Current, Zeros: p.Zeros}
	})
}

// NextPooled returns the first piece from piece on that may have a pointer. It reads one map page, and reports whether
// it has found the pointer. The result is layout.DataBlocksMax/slot.PieceBlocks if there is none.
func (f *File) NextPooled(ctx context.Context, piece uint64) (next uint64, found bool, err error) {
	first := piece * slot.PieceBlocks
	for piece := range pieces(first, pageEnd(first)) {
		if p, err := f.Pointer(ctx, piece); err != nil || p.Present() != 0 {
			return piece, err == nil, err
		}
	}
	first, err = f.SkipHoles(ctx, pageEnd(first), layout.DataBlocksMax)
	return first / slot.PieceBlocks, false, err
}

// MoveBack moves a piece from the pool to the store.
func (e Edit) MoveBack(piece uint64) error {
	p, _, err := e.f.locate(e.ctx, piece)
	if err != nil {
		return err
	}
	for from, to := range runsOf(piece, p.Mask) {
		data := make([]byte, (to-from)*blockSize)
		if err := e.f.readBlocks(e.ctx, data, from*blockSize, pool.Random); err != nil {
			return err
		}
		if err := e.unmap(from, to); err != nil {
			return err
		}
		e.c.runs = append(e.c.runs, run{layout.DataAddr(e.f.ino, from), data})
	}
	for from, to := range runsOf(piece, p.Zeros) {
		if err := e.zero(from, to, to-from); err != nil {
			return err
		}
	}
	return nil
}

// Discard turns the given pooled blocks of a piece into holes, without reading them.
func (e Edit) Discard(piece uint64, blocks slot.Mask) error {
	p, _, err := e.f.locate(e.ctx, piece)
	if err != nil {
		return err
	}
	for from, to := range runsOf(piece, p.Mask&blocks) {
		if err := e.trim(from, to, to-from); err != nil {
			return err
		}
	}
	return nil
}

// DropSlot drops a live slot to which nothing points.
func (c *Changes) DropSlot(s slot.Info) { c.events.Drop(s.Ref, s.Mask.Count()) }

// AddZeros corrects the pool's count of allocated zeros.
func (c *Changes) AddZeros(blocks int64) { c.events.AddZeros(blocks) }
