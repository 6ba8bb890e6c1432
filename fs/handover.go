package fs

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/progress"
	"dfs/lockserver"
)

// alongMax is the largest number of blocks that are read together with an inode.
const alongMax = 64

// broughtHeadBlocks is how many of a file's first blocks come with a far mount's grant. Those blocks fit into TCP's
// first window.
const broughtHeadBlocks = 3

// bringSlackMax is the link's slack from which no data comes with a grant, because keep-alives would wait behind it.
const bringSlackMax = time.Second

// handOver loads a file whose lock comes from another server in as few round trips as handOverHints allow.
// The inode and the likely blocks come with the grant if the clerk can do that, or else in one read.
type handOver struct{ ss *session }

// acquire waits for n's lock. If the inode is not loaded, it asks for the inode and the likely blocks with the grant. A
// write into blocks needs more than that, and uses loadForWrite instead.
func (h handOver) acquire(ctx context.Context, n *node, u use, req lockserver.Request) error {
	staysLoaded := n.in.Load() != nil && !n.kernel.Revoking()
	if staysLoaded || u.exclusive && n.hints.inBlocks.Load() {
		return h.ss.be.Clerk.Acquire(ctx, req)
	}
	b, err := h.ss.be.Clerk.AcquireReading(ctx, req, h.spansToBring(n, u)...)
	if b != nil {
		n.brought.Store(b)
	}
	return err
}

// spansToBring lists the inode's block, and the blocks that will probably be read next.
func (h handOver) spansToBring(n *node, u use) []blockstore.ReadSpan {
	var first, count uint64
	switch {
	case h.ss.s.link.Slack() >= bringSlackMax:
	case n.hints.inBlocks.Load():
		first, count = n.hints.likelyRead()
	case h.ss.s.isFar():
		first, count = n.hints.likelyMetadata()
	}
	spans := alongSpans(n.ino, first, count)
	if isFile := first == firstMapPage; isFile && !u.exclusive {
		spans = append(spans, blockstore.ReadSpan{VDisk: n.ino, Count: broughtHeadBlocks})
	}
	if u.bringsSuper {
		spans = append(spans, superSpan)
	}
	return spans
}

// loadBrought caches what came with the grant and returns the inode. The caller has n pinned and locked. It returns nil
// if the inode is loaded already, since local changes may be newer, or if any of the blocks [first, first+count) is
// missing.
func (h handOver) loadBrought(n *node, first, count uint64) *layout.Inode {
	b := n.brought.Swap(nil)
	if b == nil || count > 0 && !covers(b.Spans[1:], first, count) || n.in.Load() != nil || b.Index < h.ss.minIndex(n.id()) {
		return nil
	}
	if blockstore.CheckResults(b.Spans, b.Blocks) != nil {
		return nil
	}
	in, _ := h.keepAlong(n, b.Spans, b.Blocks) // the next read of the inode reports an error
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
	if n.data.Cached(first) {
		return ss.load(ctx, n)
	}
	// An inode that is not loaded has no pending record, so the store's blocks are current.
	spans := alongSpans(n.ino, first, min(count, alongMax))
	res, err := ss.reader.read(ctx, spans, ss.minIndex(n.id()))
	if err != nil {
		return nil, err
	}
	return h.keepAlong(n, spans, res)
}

// loadLikely is load for a stat, which often precedes a read of the likely blocks. Those may be damaged, so the stat
// waits for them at most joinPatience.
func (h handOver) loadLikely(ctx context.Context, n *node) (*layout.Inode, error) {
	if n.in.Load() != nil {
		return h.ss.load(ctx, n)
	}
	first, count := n.hints.likelyRead()
	lctx, cancel := progress.WithTimeout(ctx, joinPatience)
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

// keepAlong caches the reply to alongSpans or spansToBring.
func (h handOver) keepAlong(n *node, spans []blockstore.ReadSpan, res []blockstore.ReadResult) (*layout.Inode, error) {
	in, err := h.ss.decodeInode(n.ino, res[0].Data)
	if err != nil {
		return nil, err
	}
	for i, span := range spans[1:] {
		if span == superSpan {
			continue
		}
		data := res[1+i].Data
		n.data.Offer(in, span.Block, span.Count, func(block int, frame []byte) { copy(frame, data[block*blockSize:]) })
	}
	n.loaded(in)
	return n.found(in)
}
