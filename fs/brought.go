package fs

import (
	"context"

	"dfs/blockstore"
	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/lockserver"
)

// acquire waits for n's lock, and asks for the inode along with it, and for the blocks that were read last, if it is not loaded. Who writes into
// blocks has to ask for more than that anyway, see loadForWrite.
func (ss *session) acquire(ctx context.Context, n *node, u use, req lockserver.Request) error {
	clerk, reads := ss.be.Clerk.(lockserver.ReadingClerk)
	if !reads || n.in.Load() != nil || u.exclusive && n.inBlocks.Load() {
		return ss.be.Clerk.Acquire(ctx, req)
	}
	first, count := uint64(0), uint64(0)
	if n.inBlocks.Load() {
		first, count = n.readLast()
	}
	b, err := clerk.AcquireReading(ctx, req, alongSpans(n.ino, first, count)...)
	if b != nil {
		n.brought.Store(b)
	}
	return err
}

// loadBrought takes the inode, and the blocks, that came along with n's lock. If the inode is loaded already, somebody here may have changed it since, and
// what came is of no use; it is loaded from its first use until the lock is gone. The caller has n pinned and locked.
// Nor is it if it lacks any of the blocks [first, first+count), which have to be asked for then, and the inode with them.
func (ss *session) loadBrought(n *node, first, count uint64) *layout.Inode {
	b := n.brought.Swap(nil)
	if b == nil || count > 0 && !covers(b.Spans[1:], first, count) || n.in.Load() != nil || b.Index < ss.minIndex(n.id()) {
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
		frames = ss.cache.Claim(layout.DataAddr(n.ino, b.Spans[1].Block), int(b.Spans[1].Count), l)
	}
	in, _ := ss.keepAlong(n, b.Blocks, frames, l) // of an error tells whoever reads it again
	return in
}

func covers(spans []blockstore.ReadSpan, first, count uint64) bool {
	return len(spans) > 0 && spans[0].Block <= first && first+count <= spans[0].Block+spans[0].Count
}
