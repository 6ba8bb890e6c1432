package fs

import (
	"context"

	"dfs/blockstore"
	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
)

// alongMax is how many blocks are read along with an inode at most.
const alongMax = 64

// loadAlong is load, with the blocks [first, first+count) of the file in the same question where the inode has to be read anyway
// and its bytes stood in blocks when it was seen last: a file that is handed over is read in one round trip.
func (ss *session) loadAlong(ctx context.Context, n *node, first, count uint64) (*layout.Inode, error) {
	if n.in.Load() != nil || count == 0 || !n.inBlocks.Load() {
		return ss.load(ctx, n)
	}
	if in := ss.loadBrought(n, first, count); in != nil {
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
	return ss.keepAlong(n, res, frames, l)
}

// alongSpans are the inode's block and, if there are any, those blocks of the file.
func alongSpans(ino, first, count uint64) []blockstore.ReadSpan {
	a := layout.InodeAddr(ino)
	spans := []blockstore.ReadSpan{{VDisk: a.VDisk, Block: a.Block, Count: 1}}
	if count > 0 {
		spans = append(spans, blockstore.ReadSpan{VDisk: ino, Block: first, Count: count})
	}
	return spans
}

// keepAlong puts the blocks of an answer to alongSpans into their frames, which were claimed with l, and takes the inode.
func (ss *session) keepAlong(n *node, res []blockstore.ReadResult, frames []*blockcache.Frame, l *blockcache.Load) (*layout.Inode, error) {
	for i, f := range frames {
		copy(f.Data(), res[1].Data[i*blockSize:])
	}
	ss.cache.Loaded(frames, l, nil)
	ss.cache.Unref(frames...)
	in, err := ss.decodeInode(n.ino, res[0].Data)
	if err != nil {
		return nil, err
	}
	n.loaded(in)
	return n.found(in)
}

// noteRead remembers what was read, for loadLikely. Long reads have a pace of their own.
func (n *node) noteRead(first, count uint64) {
	const countMax = 8
	if count > countMax || first >= 1<<56 {
		first, count = 0, 0
	}
	n.lastRead.Store(first<<8 | count)
}

// readLast is what noteRead has remembered.
func (n *node) readLast() (first, count uint64) {
	last := n.lastRead.Load()
	return last >> 8, last & 0xff
}

// loadLikely is load for one who asks for attributes: a kernel that does so before it reads what it read before finds that here.
// The attributes do not wait for long for it: it may be damaged.
func (ss *session) loadLikely(ctx context.Context, n *node) (*layout.Inode, error) {
	if n.in.Load() != nil {
		return ss.load(ctx, n)
	}
	first, count := n.readLast()
	lctx, cancel := context.WithTimeout(ctx, joinPatience)
	defer cancel()
	in, err := ss.loadAlong(lctx, n, first, count)
	if err != nil && lctx.Err() != nil {
		n.noteRead(0, 0)
		return ss.load(ctx, n)
	}
	return in, err
}

// loaded takes an inode that was read. The caller has n pinned and locked.
func (n *node) loaded(in *layout.Inode) {
	n.in.Store(in)
	n.kept.Store(in.Size)
	n.inBlocks.Store(in.IsRegular() && in.Flags&layout.FlagInline == 0 && in.Blocks > 0)
	if dataBlocks(in) == 0 { // those of attributes lie elsewhere
		n.pres.allAbsent()
	}
}
