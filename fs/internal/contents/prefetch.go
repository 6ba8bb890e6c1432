package contents

import (
	"context"
	"slices"

	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/wal"
)

// Cached reports whether a block is cached or being read. Without the inode's locks the result is only a hint.
func (f *File) Cached(block uint64) bool { return f.cache.Has(layout.DataAddr(f.ino, block)) }

// Evict frees the cache of blocks that will not be read again.
func (f *File) Evict(first uint64, count int) { f.cache.Evict(layout.DataAddr(f.ino, first), count) }

// Prefetch reads the data blocks [first, end), at most ReadRun, into the cache. It stops at an error, and
// returns the number of blocks that it has read.
func (f *File) Prefetch(ctx context.Context, first, end uint64, pattern pool.Pattern) (fetched int) {
	for b := first; b < end; b++ {
		if f.pres.knownAbsent(b) || f.Cached(b) {
			continue
		}
		got, err := f.fetchRun(ctx, b, int(end-b), false, pattern)
		if err != nil {
			break
		}
		fetched += len(got)
		f.cache.Unref(got...)
		b += uint64(max(len(got), 1)) - 1
	}
	return fetched
}

// PrefetchPresence reads what a write of the block must know. The inode need not be loaded. If it then
// turns out to have a map, or cannot be loaded, the caller must call Reset.
func (f *File) PrefetchPresence(ctx context.Context, block uint64) {
	_, _ = f.presenceOf(ctx, block/presenceChunkBlocks) // the write meets an error again
}

// PrefetchMetadata reads those of a directory's blocks that are not cached, in one request.
func (f *File) PrefetchMetadata(ctx context.Context, blocks []uint64) error {
	miss := slices.IndexFunc(blocks, func(b uint64) bool { return !f.Cached(b) })
	if miss < 0 {
		return nil
	}
	l := blockcache.NewLoad(false)
	l.IsMetadata = true
	var frames []*blockcache.Frame
	var spans []wal.Span
	for _, b := range blocks[miss:] {
		if claimed := f.cache.Claim(layout.DataAddr(f.ino, b), 1, l); len(claimed) > 0 {
			frames, spans = append(frames, claimed[0]), append(spans, f.span(b, b+1))
		}
	}
	if len(frames) == 0 {
		return nil
	}
	if err := f.load(ctx, l, pool.Random, frames, spans...); err != nil {
		return err
	}
	for _, frame := range frames {
		f.cache.Protect(frame)
	}
	f.cache.Unref(frames...)
	return nil
}

// InVDisk reports whether the inode has blocks, and a plain read of its vdisk returns its contents.
func InVDisk(in *layout.Inode) bool { return !inline(in) && in.Blocks > 0 && in.MapPages == 0 }

// Offer takes count blocks that the caller has read from the vdisk in the state of in, as part of another request.
// It caches only those that are the contents or their map. fill copies block i into a frame.
func (f *File) Offer(in *layout.Inode, first, count uint64, fill func(i int, frame []byte)) {
	isWanted := InVDisk(in)
	switch {
	case in.IsDir():
		count = min(count, max(in.Dir.Buckets, first)-first)
	case filemap.IsPage(first):
		isWanted = in.MapPages > 0
	default:
		count = min(count, max(BlocksFor(in.Size), first)-first)
	}
	if !isWanted {
		return
	}
	l := blockcache.NewLoad(false)
	l.IsMetadata = !in.IsRegular() || filemap.IsPage(first)
	frames := f.cache.Claim(layout.DataAddr(f.ino, first), int(count), l)
	for i, frame := range frames {
		fill(i, frame.Data())
	}
	f.cache.Loaded(frames, l, nil)
	f.cache.Unref(frames...)
}
