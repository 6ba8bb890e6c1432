package contents

import (
	"context"
	"sync"

	"dfs/blockstore/damage"
	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/wal"
)

// ReadRun is how many blocks one store read of file data asks for (1 MiB).
const ReadRun = 256

// frameRun is a scratch of frame references.
type frameRun [ReadRun]*blockcache.Frame

var runPool = sync.Pool{New: func() any { return new(frameRun) }}

// ReadAt reads the bytes of a locked inode; it returns fewer than asked for only at the end.
func (f *File) ReadAt(ctx context.Context, in *layout.Inode, dst []byte, off uint64, pattern pool.Pattern) (int, error) {
	if in.IsDir() {
		return 0, errors.Of(errors.KindIsDir)
	}
	if off >= in.Size {
		return 0, nil
	}
	dst = dst[:min(uint64(len(dst)), in.Size-off)]
	if inline(in) {
		return copy(dst, in.Inline[off:]), nil
	}
	if in.Blocks == 0 {
		clear(dst)
		return len(dst), nil
	}
	for done := 0; done < len(dst); {
		at := off + uint64(done)
		step := min(len(dst)-done, ReadRun*blockSize-int(at%blockSize))
		if err := f.readBlocks(ctx, dst[done:done+step], at, pattern); err != nil {
			return 0, err
		}
		done += step
	}
	return len(dst), nil
}

// readBlocks reads at most ReadRun blocks.
func (f *File) readBlocks(ctx context.Context, dst []byte, off uint64, pattern pool.Pattern) (err error) {
	first := off / blockSize
	run := runPool.Get().(*frameRun)
	frames := run[:BlocksFor(off+uint64(len(dst)))-first]
	if f.cache.GetRun(layout.DataAddr(f.ino, first), frames) < len(frames) {
		err = f.fillMisses(ctx, first, frames, pattern)
	}
	for i, skip := 0, off%blockSize; err == nil && i < len(frames); i, skip = i+1, 0 {
		data := zeroBlock[:]
		if frames[i] != nil {
			data = frames[i].Data()
		}
		dst = dst[copy(dst, data[skip:]):]
	}
	f.cache.Unref(frames...)
	clear(frames)
	runPool.Put(run)
	return err
}

// fillMisses sets each nil frame, with a reference, unless its block is a known hole.
func (f *File) fillMisses(ctx context.Context, first uint64, frames []*blockcache.Frame, pattern pool.Pattern) error {
	for i := range frames {
		if frames[i] != nil || f.pres.knownAbsent(first+uint64(i)) {
			continue
		}
		end := i + 1
		for end < len(frames) && frames[end] == nil {
			end++
		}
		if err := f.fillRun(ctx, first+uint64(i), frames[i:end], pattern); err != nil {
			return err
		}
	}
	return nil
}

// fillRun sets at least the first of a run of nil frames. It joins a read that is in progress, or starts one.
func (f *File) fillRun(ctx context.Context, first uint64, frames []*blockcache.Frame, pattern pool.Pattern) error {
	bctx, cancel := f.ss.Bound(ctx) // for the wait for another's read and one's own
	defer cancel()
	for {
		frame, late, err := f.cache.Get(bctx, layout.DataAddr(f.ino, first))
		if err != nil {
			return f.ss.Waited(ctx, err, "waiting for a read")
		}
		if frames[0] = frame; frame != nil {
			f.cache.GetRun(layout.DataAddr(f.ino, first+1), frames[1:])
			return nil
		}
		if got, err := f.fetchRun(bctx, first, len(frames), late, pattern); copy(frames, got) > 0 || err != nil {
			return f.ss.Waited(ctx, err, "reading")
		}
	}
}

// fetchRun is fetch for data. It stops at a known hole, because the store may still have what was just freed there.
func (f *File) fetchRun(ctx context.Context, first uint64, want int, late bool, pattern pool.Pattern) ([]*blockcache.Frame, error) {
	for i := 1; i < want; i++ {
		if f.pres.knownAbsent(first + uint64(i)) {
			want = i
		}
	}
	if err := f.flushZeros(ctx); err != nil {
		return nil, err
	}
	return f.fetch(ctx, first, want, blockcache.NewLoad(late), pattern)
}

// fetch reads up to want blocks into the cache, and returns their frames with references. It stops at
// a block that is cached or, unless l takes over, being read; see Cache.Get.
func (f *File) fetch(ctx context.Context, first uint64, want int, l *blockcache.Load, pattern pool.Pattern) ([]*blockcache.Frame, error) {
	frames := f.cache.Claim(layout.DataAddr(f.ino, first), want, l)
	if len(frames) == 0 {
		return nil, nil
	}
	if err := f.load(ctx, l, pattern, frames, f.span(first, first+uint64(len(frames)))); err != nil {
		return nil, err
	}
	return frames, nil
}

// frame returns one block from the cache or the store, with a reference.
func (f *File) frame(ctx context.Context, block uint64, meta bool) (*blockcache.Frame, error) {
	for {
		frame, late, err := f.cache.Get(ctx, layout.DataAddr(f.ino, block))
		if frame != nil || err != nil {
			return frame, err
		}
		l := blockcache.NewLoad(late)
		l.IsMetadata = meta
		frames, err := f.fetch(ctx, block, 1, l, pool.Random)
		if err != nil {
			return nil, err
		}
		if len(frames) > 0 {
			if meta {
				f.cache.Protect(frames[0])
			}
			return frames[0], nil
		}
	}
}

// load reads spans into the frames that were claimed for l, and ends l. A file's data comes in one span.
func (f *File) load(ctx context.Context, l *blockcache.Load, pattern pool.Pattern, frames []*blockcache.Frame, spans ...wal.Span) error {
	blocks := make([][]byte, len(frames))
	for i, frame := range frames {
		blocks[i] = frame.Target()
	}
	if first := spans[0].Block; first < layout.DataBlocksMax || filemap.IsPage(first) {
		ctx = damage.Report(ctx) // no wait brings such a block back, and a removal can do without a page
	}
	ctx = l.Progress.Attach(ctx)
	var err error
	if first := spans[0].Block; first < layout.DataBlocksMax && f.mapped.Load() {
		err = f.readMapped(ctx, first, blocks, pattern)
	} else {
		err = f.ss.ReadInto(ctx, f.ino, spans, blocks)
	}
	f.cache.Loaded(frames, l, err)
	return err
}

// flushZeros precedes a read of data. Blocks that a pending record zeroes are not cached, so the store must have them.
func (f *File) flushZeros(ctx context.Context) error {
	if gen := f.zeroGen.Load(); gen != 0 {
		return f.ss.Flush(ctx, f.ino, wal.Gen(gen))
	}
	return nil
}

// Seek returns the first offset from off on that is in data, or else in a hole. KindNoDevice if there is none.
func (f *File) Seek(ctx context.Context, in *layout.Inode, off uint64, data bool) (at uint64, err error) {
	b, end := off/blockSize, BlocksFor(in.Size)
	switch dense := inline(in) || in.IsDir(); {
	case off >= in.Size:
		return 0, errors.Of(errors.KindNoDevice)
	case dense || DataBlocks(in) == 0: // all data, or one hole
		if data != dense {
			b = end
		}
	case data:
		b, err = f.findData(ctx, b, end)
	default:
		b, err = f.find(ctx, f.skipPooled(ctx, b, end), end, false)
	}
	if err == nil && data && b == end {
		return 0, errors.Of(errors.KindNoDevice)
	}
	return min(max(off, b*blockSize), in.Size), err
}

// findData is find for a present block, at a cost that does not depend on the size of the holes.
func (f *File) findData(ctx context.Context, b, end uint64) (_ uint64, err error) {
	for b < end {
		if b, err = f.SkipHoles(ctx, b, end); err != nil {
			return 0, err
		}
		stop := min(end, (b/presenceChunkBlocks+1)*presenceChunkBlocks)
		if b, err = f.find(ctx, b, stop, true); err != nil || b < stop {
			return b, err
		}
	}
	return end, nil
}
