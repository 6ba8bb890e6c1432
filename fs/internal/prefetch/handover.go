package prefetch

import (
	"context"
	"sync"

	"dfs/blockstore"
	"dfs/fs/internal/blockcache"
	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/progress"
	"dfs/lockserver"
	"dfs/pool"
	"dfs/pool/filemap"
)

// The functions here load one file whose lock has just arrived, in as few round trips as its Hints allow.

const (
	// alongMax is the largest number of blocks that are read together with an inode.
	alongMax = 64
	// broughtHeadBlocks of a file come with a far mount's grant. They fit into TCP's first window.
	broughtHeadBlocks = 3
	// headBlocks is what the kernel reads when a program looks at a file's header.
	headBlocks = 4
	// A directory is read whole if it has at most bucketsPerChange buckets for each round trip that this may save.
	bucketsPerChange, wholeBucketsMax = 4, 128
)

// briefly bounds a wait for guessed blocks, which may be damaged although the operation's own are not.
func briefly(ctx context.Context) (context.Context, context.CancelFunc) {
	return progress.WithTimeout(ctx, blockcache.JoinTimeout)
}

// Acquire pins the lock of an inode that is not cached, and asks for the inode and its likely blocks with the grant.
func (p *Prefetcher) Acquire(ctx context.Context, n Node, req lockserver.Request, forChange bool) error {
	hints := n.Hints()
	beginsSession := inoOf(n) == layout.RootIno && hints.metadata.Load() == 0
	if beginsSession {
		hints.metadata.set(0, guessedBuckets)
	}
	var first, count uint64
	switch inBlocks := hints.inBlocks.Load(); {
	case inBlocks && forChange: // a grant cannot bring all that LoadForWrite reads
		return p.ss.Clerk().Acquire(ctx, req)
	case p.Budget.isSlow(): // keep-alives would wait behind the blocks
	case inBlocks:
		first, count = hints.lastRead.get()
	case p.Rules().bringsMetadata:
		first, count = hints.metadata.get()
	}
	spans := alongSpans(n, first, count)
	if isFile := first == filemap.Base; isFile && !forChange {
		spans = append(spans, blockstore.ReadSpan{VDisk: inoOf(n), Count: broughtHeadBlocks})
	} else if beginsSession {
		spans = append(spans, blockstore.ReadSpan{VDisk: layout.SuperVDisk, Count: 1})
	}
	brought, err := p.ss.Clerk().AcquireReading(ctx, req, spans...)
	if brought != nil {
		hints.brought.Store(brought)
	}
	return err
}

// brought returns what came with the grant, or nil if that may lack a change. The caller has locked n.
func (p *Prefetcher) brought(n Node) *lockserver.Brought {
	b := n.Hints().brought.Load()
	if b == nil || n.Inode() != nil || b.Index < p.ss.MinIndex(n) || blockstore.CheckResults(b.Spans, b.Blocks) != nil {
		return nil
	}
	return b
}

// KeepBrought caches what came with the grant of the locked node n.
func (p *Prefetcher) KeepBrought(n Node) {
	if b := p.brought(n); b != nil {
		p.keepAlong(n, b.Spans, b.Blocks)
	}
}

// BroughtSuper returns the superblock if it came with the grant of the locked root, or nil.
func (p *Prefetcher) BroughtSuper(root Node) []byte {
	if b := p.brought(root); b != nil && b.Spans[len(b.Spans)-1].VDisk == layout.SuperVDisk {
		return b.Blocks[len(b.Spans)-1].Data
	}
	return nil
}

// loadAlong is Nodes.Load. If the inode must be read and its data was last seen in blocks, the same request reads the
// blocks [first, first+count).
func (p *Prefetcher) loadAlong(ctx context.Context, n Node, first, count uint64) (*layout.Inode, error) {
	p.KeepBrought(n)
	if lacksInodeOfBlocks(n) && count > 0 && !n.Data().Cached(first) {
		// An inode that is not loaded has no pending record, so the store's blocks are current.
		spans := alongSpans(n, first, min(count, alongMax))
		results, err := p.ss.Read(ctx, spans, p.ss.MinIndex(n))
		if err != nil {
			return nil, err
		}
		p.keepAlong(n, spans, results)
	}
	return p.ss.Load(ctx, n)
}

func lacksInodeOfBlocks(n Node) bool { return n.Inode() == nil && n.Hints().inBlocks.Load() }

// LoadForStat is Nodes.Load for a stat, which often precedes a read of the blocks that were read last.
func (p *Prefetcher) LoadForStat(ctx context.Context, n Node) (*layout.Inode, error) {
	if lacksInodeOfBlocks(n) {
		brief, cancel := briefly(ctx)
		defer cancel()
		first, count := n.Hints().lastRead.get()
		if in, err := p.loadAlong(brief, n, first, count); err == nil || brief.Err() == nil {
			return in, err
		}
		n.Hints().lastRead.set(0, 0)
	}
	return p.ss.Load(ctx, n)
}

// LoadForWrite is Nodes.Load for a write of length bytes at off. A small one also needs the block that it changes in part,
// and which blocks are present. An append needs the block of the last write, or one that others have begun since.
func (p *Prefetcher) LoadForWrite(ctx context.Context, n Node, off uint64, length int, atEnd bool) (*layout.Inode, error) {
	if !lacksInodeOfBlocks(n) || length == 0 || length >= blockSize {
		return p.ss.Load(ctx, n)
	}
	first, count := off/blockSize, uint64(1)
	if atEnd {
		first, count = n.Hints().WriteEnd.Load()/blockSize, hintBlocksMax
	}
	var presence sync.WaitGroup
	presence.Go(func() { n.Data().PrefetchPresence(ctx, first) })
	in, err := p.loadAlong(ctx, n, first, count)
	presence.Wait()
	if err != nil || in.MapPages > 0 {
		n.Data().Reset()
	}
	return in, err
}

// alongSpans lists the inode's block and, if count is not 0, a run of the file's blocks.
func alongSpans(n Node, first, count uint64) []blockstore.ReadSpan {
	spans := appendSpan(nil, layout.InodeAddr(inoOf(n)), 1)
	if count > 0 {
		spans = appendSpan(spans, layout.DataAddr(inoOf(n), first), count)
	}
	return spans
}

// keepAlong caches an inode, which is the first span, and the blocks that were read with it.
func (p *Prefetcher) keepAlong(n Node, spans []blockstore.ReadSpan, results []blockstore.ReadResult) {
	in, err := layout.DecodeInode(inoOf(n), results[0].Data)
	if err != nil {
		return
	}
	for i, span := range spans[1:] {
		if data := results[1+i].Data; span.VDisk == in.Ino {
			n.Data().Offer(in, span.Block, span.Count, func(block int, frame []byte) { copy(frame, data[block*blockSize:]) })
		}
	}
	p.ss.Keep(n, in)
}

// Header reads, in the background, what a read and then a change of a file's header need.
func (p *Prefetcher) Header(in *layout.Inode) {
	p.ss.Go(func(ctx context.Context) {
		n := p.ss.Get(in.Ino)
		defer p.ss.Put(n)
		ctx, cancel := briefly(ctx)
		defer cancel()
		p.ss.IfIdle(n, func() {
			if n.Inode() != in {
				return
			}
			var presence sync.WaitGroup
			presence.Go(func() { n.Data().PrefetchPresence(ctx, 0) })
			n.Data().Prefetch(ctx, 0, min(headBlocks, contents.BlocksFor(in.Size)), pool.Random)
			presence.Wait()
		})
	})
}

// BeforeLookup precedes a lookup in the locked directory n. Names are hashed, so a mount that fills a directory would
// miss one bucket after another when the lock returns, and the next revoke would wait for such a read.
func (p *Prefetcher) BeforeLookup(ctx context.Context, n Node, d *layout.Dir, name string, likelyChanges uint32) {
	buckets, savedTrips := d.In.Dir.Buckets, uint64(max(likelyChanges, 1)-1)
	pays := buckets >= 2 && buckets <= min(savedTrips*bucketsPerChange, wholeBucketsMax)
	if !pays || !p.Rules().PreparesChanges {
		return
	}
	if block, ok := d.BlockOf(name); ok && !n.Data().Cached(block) && !p.Budget.isSlow() {
		ctx, cancel := briefly(ctx)
		defer cancel()
		_ = n.Data().PrefetchMetadata(ctx, d.BlocksAfter(0, int(buckets)))
	}
}
