package fs

import (
	"context"

	"dfs/blockstore"
	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/lockserver"
)

// alongMax is the largest number of blocks that are read together with an inode.
const alongMax = 64

// handOver loads a file whose lock comes from another server in as few round trips as handOverHints allow.
// The inode and the likely blocks come with the grant if the clerk can do that, or else in one read.
type handOver struct{ ss *session }

// acquire waits for n's lock. If the inode is not loaded, it asks for the inode and the likely blocks with the grant. A
// write into blocks needs more than that, and uses loadForWrite instead.
func (h handOver) acquire(ctx context.Context, n *node, u use, req lockserver.Request) error {
	clerk := h.ss.optional.reading
	if clerk == nil || n.in.Load() != nil || u.exclusive && n.hints.inBlocks.Load() {
		return h.ss.be.Clerk.Acquire(ctx, req)
	}
	first, count := uint64(0), uint64(0)
	if n.hints.inBlocks.Load() {
		first, count = n.hints.likelyRead()
	}
	b, err := clerk.AcquireReading(ctx, req, alongSpans(n.ino, first, count)...)
	if b != nil {
		n.brought.Store(b)
	}
	return err
}

// loadBrought caches what came with the grant and returns the inode. The caller has n pinned and locked. It returns nil
// if the inode is loaded already, since local changes may be newer, or if any of the blocks [first, first+count) is
// missing.
func (h handOver) loadBrought(n *node, first, count uint64) *layout.Inode {
	b := n.brought.Swap(nil)
	if b == nil || count > 0 && !covers(b.Spans[1:], first, count) || n.in.Load() != nil || b.Index < h.ss.minIndex(n.id()) {
		return nil
	}
	for i, s := range b.Spans {
		if uint64(len(b.Blocks[i].Data)) != s.Count*blockSize {
			return nil
		}
	}
	l := blockcache.NewLoad(false)
	var frames []*blockcache.Frame
	if len(b.Spans) > 1 {
		frames = h.ss.cache.Claim(layout.DataAddr(n.ino, b.Spans[1].Block), int(b.Spans[1].Count), l)
	}
	in, _ := h.keepAlong(n, b.Blocks, frames, l) // the next read of the inode reports an error
	return in
}

func covers(spans []blockstore.ReadSpan, first, count uint64) bool {
	return len(spans) > 0 && spans[0].Block <= first && first+count <= spans[0].Block+spans[0].Count
}

// loadAlong is load. If the inode must be read and its data was last seen in blocks, the same request reads the blocks
// [first, first+count).
func (h handOver) loadAlong(ctx context.Context, n *node, first, count uint64) (*layout.Inode, error) {
	ss := h.ss
	if n.in.Load() != nil || count == 0 || !n.hints.inBlocks.Load() {
		return ss.load(ctx, n)
	}
	if in := h.loadBrought(n, first, count); in != nil {
		return in, nil
	}
	if err := ss.flushZeros(ctx, n); err != nil {
		return nil, err
	}
	l := blockcache.NewLoad(false)
	frames := ss.cache.Claim(layout.DataAddr(n.ino, first), int(min(count, alongMax)), l)
	if len(frames) == 0 {
		return ss.load(ctx, n)
	}
	res, err := ss.read(ctx, alongSpans(n.ino, first, uint64(len(frames))), ss.minIndex(n.id()))
	if err != nil {
		ss.cache.Loaded(frames, l, err)
		return nil, err
	}
	return h.keepAlong(n, res, frames, l)
}

// loadLikely is load for a stat, which often precedes a read of the likely blocks. Those may be damaged, so the stat
// waits for them at most joinPatience.
func (h handOver) loadLikely(ctx context.Context, n *node) (*layout.Inode, error) {
	if n.in.Load() != nil {
		return h.ss.load(ctx, n)
	}
	first, count := n.hints.likelyRead()
	lctx, cancel := context.WithTimeout(ctx, joinPatience)
	defer cancel()
	in, err := h.loadAlong(lctx, n, first, count)
	if err != nil && lctx.Err() != nil {
		n.hints.noteRead(0, 0)
		return h.ss.load(ctx, n)
	}
	return in, err
}

// alongSpans lists the inode's block and, if count is not 0, a run of the file's blocks.
func alongSpans(ino, first, count uint64) []blockstore.ReadSpan {
	a := layout.InodeAddr(ino)
	spans := []blockstore.ReadSpan{{VDisk: a.VDisk, Block: a.Block, Count: 1}}
	if count > 0 {
		spans = append(spans, blockstore.ReadSpan{VDisk: ino, Block: first, Count: count})
	}
	return spans
}

// keepAlong caches the reply to alongSpans. The frames were claimed for l.
func (h handOver) keepAlong(n *node, res []blockstore.ReadResult, frames []*blockcache.Frame, l *blockcache.Load) (*layout.Inode, error) {
	for i, f := range frames {
		copy(f.Data(), res[1].Data[i*blockSize:])
	}
	h.ss.cache.Loaded(frames, l, nil)
	h.ss.cache.Unref(frames...)
	in, err := h.ss.decodeInode(n.ino, res[0].Data)
	if err != nil {
		return nil, err
	}
	n.loaded(in)
	return n.found(in)
}
