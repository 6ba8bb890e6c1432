package contents

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"math"
	"math/bits"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// Map pages are cached like a directory's blocks. A page is present exactly if it is not all zeros. A trimmed page stays
// in the cache as dirty zeros until the trim is durable, so the old pointers are never fetched again.

// pieces yields each piece that the blocks [first, end) touch, with the mask of those blocks.
func pieces(first, end uint64) iter.Seq2[uint64, slot.Mask] {
	return func(yield func(uint64, slot.Mask) bool) {
		for first < end {
			piece, from := first/slot.PieceBlocks, first%slot.PieceBlocks
			count := min(end-first, slot.PieceBlocks-from)
			if !yield(piece, slot.Run(int(from), int(from+count))) {
				return
			}
			first += count
		}
	}
}

// runsOf yields the first and the end block of each run in a piece's mask.
func runsOf(piece uint64, mask slot.Mask) iter.Seq2[uint64, uint64] {
	return func(yield func(uint64, uint64) bool) {
		for base := piece * slot.PieceBlocks; mask != 0; {
			from := bits.TrailingZeros64(uint64(mask))
			to := from + bits.TrailingZeros64(^uint64(mask>>from))
			if !yield(base+uint64(from), base+uint64(to)) {
				return
			}
			mask &^= slot.Run(from, to)
		}
	}
}

func pageOf(block uint64) uint64  { return filemap.Block(block / slot.PieceBlocks) }
func pageEnd(block uint64) uint64 { return (block/filemap.PageBlocks + 1) * filemap.PageBlocks }
func emptyPage(page []byte) bool  { return bytes.Equal(page, zeroBlock[:]) }

func (f *File) owner(piece uint64) slot.Owner { return slot.Owner{Ino: f.ino, Piece: piece} }

// Pointer returns a piece's committed pointer.
func (f *File) Pointer(ctx context.Context, piece uint64) (filemap.Pointer, error) {
	if !f.mapped.Load() {
		return filemap.Pointer{}, nil
	}
	frame, err := f.frame(ctx, filemap.Block(piece), true)
	if err != nil {
		return filemap.Pointer{}, err
	}
	defer f.cache.Unref(frame)
	p, err := filemap.Get(frame.Data(), f.owner(piece))
	if err != nil { // the page's checksum tells whether the damage came from the store
		return p, cmp.Or(f.verifyFrame(frame, filemap.Block(piece)), err)
	}
	return p, nil
}

// skipPooled moves first towards end, past the pieces in which the cached map shows no hole. grep and cp look
// for a hole in each large file, which would otherwise cost two round trips.
func (f *File) skipPooled(ctx context.Context, first, end uint64) uint64 {
	for piece, mask := range pieces(first, end) {
		if !f.Cached(filemap.Block(piece)) {
			break
		}
		if p, err := f.Pointer(ctx, piece); err != nil || mask&^p.Present() != 0 {
			break
		}
		first += uint64(mask.Count())
	}
	return first
}

// askPresence returns the bitmap of the blocks of [first, end) that the store or the pool has.
func (f *File) askPresence(ctx context.Context, first, end uint64) ([]byte, error) {
	bitmap, err := f.ss.Presence(ctx, f.ino, f.span(first, end))
	if err != nil || !f.mapped.Load() || uint64(len(bitmap))*8 < end-first {
		return bitmap, err
	}
	var pages []uint64
	for b := first; b < end; b = pageEnd(b) {
		pages = append(pages, pageOf(b))
	}
	if err := f.PrefetchMetadata(ctx, pages); err != nil {
		return nil, err
	}
	for piece, mask := range pieces(first, end) {
		p, err := f.Pointer(ctx, piece)
		if err != nil {
			return nil, err
		}
		for _, block := range (p.Present() & mask).All() {
			i := piece*slot.PieceBlocks + uint64(block) - first
			bitmap[i/8] |= 1 << (i % 8)
		}
	}
	return bitmap, nil
}

// askNext returns the first block from block on that the store or the pool may have. It ignores pending records.
func (f *File) askNext(ctx context.Context, block uint64) (uint64, error) {
	next, err := f.ss.SkipAbsent(ctx, f.ino, layout.DataAddr(f.ino, block))
	if err != nil || next == block || !f.mapped.Load() {
		return next, err
	}
	page, err := f.nextPage(ctx, pageOf(block))
	if err != nil || !filemap.IsPage(page) {
		return next, err
	}
	return min(next, max(block, filemap.PageAt(f.ino, page).Covered().Block)), nil
}

// nextPage returns the first map page from page on that the store has, or a block beyond the map.
func (f *File) nextPage(ctx context.Context, page uint64) (uint64, error) {
	for ; ; page += ReadRun {
		var err error
		if page, err = f.ss.SkipAbsent(ctx, f.ino, layout.DataAddr(f.ino, page)); err != nil || !filemap.IsPage(page) {
			return math.MaxUint64, err
		}
		bitmap, err := f.ss.Presence(ctx, f.ino, f.span(page, page+ReadRun))
		if err != nil {
			return 0, err
		}
		for i, b := range bitmap {
			if b != 0 {
				return page + uint64(8*i+bits.TrailingZeros8(b)), nil
			}
		}
	}
}

// readMapped reads consecutive data blocks, each from where the map says.
func (f *File) readMapped(ctx context.Context, first uint64, blocks [][]byte, pattern pool.Pattern) error {
	var (
		pooled []slot.Data
		spans  []wal.Span
		stored [][]byte
	)
	for piece, mask := range pieces(first, first+uint64(len(blocks))) {
		p, err := f.Pointer(ctx, piece)
		if err != nil {
			return err
		}
		read := slot.Data{Ref: p.Ref, Owner: f.owner(piece), Mask: mask & p.Mask}
		for from, to := range runsOf(piece, read.Mask) {
			read.Blocks = append(read.Blocks, blocks[from-first:to-first]...)
		}
		if read.Mask != 0 {
			pooled = append(pooled, read)
		}
		for _, block := range (mask & p.Zeros).All() {
			clear(blocks[piece*slot.PieceBlocks+uint64(block)-first])
		}
		for from, to := range runsOf(piece, mask&^p.Present()) {
			spans, stored = append(spans, f.span(from, to)), append(stored, blocks[from-first:to-first]...)
		}
	}
	if len(spans) > 0 {
		if err := f.ss.ReadInto(ctx, f.ino, spans, stored); err != nil {
			return err
		}
	}
	if len(pooled) == 0 {
		return nil
	}
	return f.ss.ReadSlots(ctx, pooled, pattern)
}

// Unstored counts the blocks of a range that the store lacks.
type Unstored struct{ Holes, Zeros, Pooled uint64 }

// Survey counts the blocks of the bytes [off, end) that the store lacks.
func (f *File) Survey(ctx context.Context, off, end uint64) (Unstored, error) {
	first, last := off/blockSize, BlocksFor(end)
	present, err := f.present(ctx, first, last)
	if err != nil {
		return Unstored{}, err
	}
	u := Unstored{Holes: last - first - present}
	for piece, mask := range pieces(first, last) {
		p, err := f.Pointer(ctx, piece)
		if err != nil {
			return Unstored{}, err
		}
		u.Pooled += uint64((p.Mask & mask).Count())
		u.Zeros += uint64((p.Zeros & mask).Count())
	}
	return u, nil
}

// repoint is the one function that changes a pointer. It derives the record's events and the inode's counts of the map.
// Data blocks that appear or disappear are the caller's to count.
func (e Edit) repoint(piece uint64, change func(filemap.Pointer) filemap.Pointer) error {
	page, err := e.page(filemap.Block(piece))
	if err != nil {
		return err
	}
	old, err := filemap.Get(page, e.f.owner(piece))
	next := change(old)
	if err != nil || next == old {
		return err
	}
	in, b := e.in, e.vdisk().lookup(filemap.Block(piece))
	if emptyPage(page) {
		in.MapPages, in.Blocks, in.Flags = in.MapPages+1, in.Blocks+1, in.Flags|layout.FlagMapped
	}
	if b.data == nil {
		b.data = e.c.Scratch()
		copy(b.data, page)
	}
	b.repointed.include(piece, piece+1)
	filemap.Set(b.data, e.f.owner(piece), next)
	if e.revives {
		in.Pooled += uint64(old.Revive(next, &e.c.events))
	} else {
		in.Pooled += uint64(old.Replace(next, &e.c.events))
	}
	if b.freed = emptyPage(b.data); b.freed {
		if in.MapPages, in.Blocks = in.MapPages-1, in.Blocks-1; in.MapPages == 0 {
			in.Flags &^= layout.FlagMapped
		}
	}
	return nil
}

// page returns a map page as the operation sees it.
func (e Edit) page(block uint64) ([]byte, error) {
	v := vdisk{e.ctx, e.c, e.f, true}
	if !e.f.mapped.Load() {
		v.entry(block).absent = true
	}
	return v.Get(block)
}

// unmap takes the blocks [first, end) out of the map. Its cost does not depend on the size of the holes.
func (e Edit) unmap(first, end uint64) error {
	for first < end && e.in.MapPages > 0 {
		stop := min(end, pageEnd(first))
		frame, err := e.f.frame(e.ctx, pageOf(first), true)
		if e.skips(err) {
			first = stop
			continue
		} else if err != nil {
			return err
		}
		empty := emptyPage(frame.Data())
		e.f.cache.Unref(frame)
		if empty {
			if first, err = e.f.SkipHoles(e.ctx, stop, end); err != nil {
				return err
			}
			continue
		}
		for piece, mask := range pieces(first, stop) {
			err := e.repoint(piece, func(p filemap.Pointer) filemap.Pointer { return p.Without(mask) })
			if err != nil && !e.skips(err) {
				return err
			}
		}
		first = stop
	}
	return nil
}

// skips reports whether err is damage to the map of a file that is being freed.
func (e Edit) skips(err error) bool { return e.freeing && errors.Is(err, errors.KindCorrupt) }

// mapZeros makes the blocks [first, end) allocated zeros of the pool.
func (e Edit) mapZeros(first, end uint64) error {
	for piece, mask := range pieces(first, end) {
		err := e.repoint(piece, func(p filemap.Pointer) filemap.Pointer {
			p = p.Without(mask)
			p.Zeros |= mask
			return p
		})
		if err != nil {
			return err
		}
	}
	return nil
}
