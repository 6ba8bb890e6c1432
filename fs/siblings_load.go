package fs

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore"
	"dfs/fs/internal/contents"
	"dfs/fs/internal/locality"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/lockserver"
)

// The functions here read without pins. They pin each inode afterwards, and cache what they have read only if nobody can
// have changed it meanwhile. Their callers hold references, so the nodes keep the evidence of a local change.

const (
	// smallFileBlocks and smallDirBuckets are the sizes up to which contents are prefetched, in blocks.
	smallFileBlocks, smallDirBuckets = 32, 8
	// batchBlocksMax bounds the contents in one batch, in blocks.
	batchBlocksMax = blockstore.ReadBlocksMax
)

// loadInodes reads, in one request, those inodes that are not cached and whose locks are held. The read is at index or later.
func (s *siblings) loadInodes(ctx context.Context, nodes []*node, index uint64) error {
	return s.readInodes(ctx, s.unloaded(nodes), index)
}

// unloaded returns the nodes whose locks are held and whose inodes are not cached, in ascending order.
func (s *siblings) unloaded(nodes []*node) []*node {
	missing := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool {
		return n.in.Load() != nil || s.ss.be.Clerk.Held(n.id()) == lockserver.None
	})
	slices.SortFunc(missing, byIno)
	return missing
}

// readInodes is loadInodes for the result of unloaded.
func (s *siblings) readInodes(ctx context.Context, missing []*node, index uint64) error {
	ss, clerk := s.ss, s.ss.be.Clerk
	if len(missing) == 0 {
		return nil
	}
	for _, n := range missing {
		index = max(index, clerk.MinIndex(n.id()))
	}
	index = max(index, ss.minIndex(missing[0].id()))
	s.lastIndex.Store(index)
	return s.readScratch(ctx, inodeSpans(missing), index, func(blocks [][]byte) {
		for i, n := range missing {
			if in, err := ss.decodeInode(n.ino, blocks[i]); err == nil {
				s.keepInode(n, in, index)
			}
		}
	})
}

func byIno(a, b *node) int { return cmp.Compare(a.ino, b.ino) }

// inodeSpans lists the blocks of the nodes' inodes, and joins neighbours.
func inodeSpans(nodes []*node) (spans []blockstore.ReadSpan) {
	for _, n := range nodes {
		a := layout.InodeAddr(n.ino)
		if last := len(spans) - 1; last >= 0 && spans[last].VDisk == a.VDisk && spans[last].Block+spans[last].Count == a.Block {
			spans[last].Count++
		} else {
			spans = append(spans, blockstore.ReadSpan{VDisk: a.VDisk, Block: a.Block, Count: 1})
		}
	}
	return spans
}

// scratchBlocks holds the buffers of readScratch. An inode takes a whole block, which is garbage once it is decoded.
var scratchBlocks = sync.Pool{New: func() any { return new([][]byte) }}

// readScratch reads spans and, if that succeeds, calls use with their blocks. use must not keep them.
func (s *siblings) readScratch(ctx context.Context, spans []blockstore.ReadSpan, index uint64, use func(blocks [][]byte)) error {
	count := 0
	for _, span := range spans {
		count += int(span.Count)
	}
	scratch := scratchBlocks.Get().(*[][]byte)
	defer scratchBlocks.Put(scratch)
	if lack := count - len(*scratch); lack > 0 {
		*scratch = slices.AppendSeq(*scratch, slices.Chunk(make([]byte, lack*blockSize), blockSize))
	}
	blocks := (*scratch)[:count]
	began := time.Now()
	err := s.ss.reader.readBuffers(ctx, spans, index, blocks)
	if err == nil {
		s.noteRead(count, time.Since(began))
		use(blocks)
	}
	return err
}

// noteRead keeps the contents in a batch within what arrives in progress.WindowTime. A short read measures the round
// trip and not the rate, so it can only raise the limit.
func (s *siblings) noteRead(blocks int, took time.Duration) {
	limit := uint64(time.Duration(blocks) * progress.WindowTime / max(took, 1))
	if took < progress.Tick {
		limit = max(limit, s.batchBlocks.Load())
	}
	s.batchBlocks.Store(min(max(limit, smallFileBlocks), batchBlocksMax))
}

// keepInode caches an inode that was read at index or later. If the lock has been elsewhere since, and the inode has
// changed there, the new grant carries a higher index. A local change leaves the inode cached.
func (s *siblings) keepInode(n *node, in *layout.Inode, index uint64) {
	s.ss.ifIdle(n, lockserver.Shared, func() {
		if n.in.Load() == nil && s.ss.be.Clerk.MinIndex(n.id()) <= index {
			n.loaded(in)
		}
	})
}

// smallBlocks is how many blocks of an inode's content are prefetched for a need.
func (s *siblings) smallBlocks(in *layout.Inode, need locality.Need) uint64 {
	switch {
	case in.Flags&^(layout.FlagKeep|layout.FlagMapped) != 0: // inline or being freed
	case s.ss.cache.Limit() < 4*batchBlocksMax:
	case in.IsDir() && in.Dir.Buckets <= smallDirBuckets:
		return in.Dir.Buckets
	case in.IsRegular() && need == locality.Data && in.Blocks > 0 && in.Size <= smallFileBlocks*blockSize:
		return (in.Size + blockSize - 1) / blockSize
	}
	return 0
}

// loadSmall reads the contents of the small files and directories among the cached inodes.
func (s *siblings) loadSmall(ctx context.Context, nodes []*node, need locality.Need) {
	var runs []blockRun
	total, limit := uint64(0), s.batchBlocks.Load()
	for _, n := range nodes {
		if in := n.in.Load(); in != nil {
			if count := s.smallBlocks(in, need); count > 0 && total+count <= limit && !n.data.Cached(0) {
				runs, total = s.appendMissing(runs, n, 0, count), total+count
			}
		}
	}
	s.loadRuns(ctx, slices.DeleteFunc(slices.Clone(runs), blockRun.mapped))
	var reads errgroup.Group
	reads.SetLimit(prefetchesMax)
	for _, r := range runs {
		if r.mapped() { // read under a pin, so that its slots cannot be freed meanwhile
			reads.Go(func() error { s.ss.prefetch.read(ctx, r.n, r.first, r.count); return nil })
		}
	}
	_ = reads.Wait() // none fails
}

// blockRun is a run of an inode's blocks, with the state of the inode before the run is read.
type blockRun struct {
	n            *node
	in           *layout.Inode
	gen          uint64
	first, count uint64
}

func (r blockRun) mapped() bool { return r.in.MapPages > 0 }

// appendMissing adds a run unless its first block is cached, or the store does not have the inode's last change yet.
func (s *siblings) appendMissing(runs []blockRun, n *node, first, count uint64) []blockRun {
	r := blockRun{n: n, in: n.in.Load(), gen: n.lastGen.Load(), first: first, count: count}
	if r.in == nil || r.gen > uint64(s.ss.be.Log.Durable()) || n.data.Cached(first) {
		return runs
	}
	return append(runs, r)
}

// loadRuns reads runs in one request. A revoke or a local change replaces the node's inode, which discards its run.
func (s *siblings) loadRuns(ctx context.Context, runs []blockRun) {
	if len(runs) == 0 {
		return
	}
	spans, index := make([]blockstore.ReadSpan, len(runs)), uint64(0)
	for i, r := range runs {
		spans[i] = blockstore.ReadSpan{VDisk: r.n.ino, Block: r.first, Count: r.count}
		index = max(index, s.ss.minIndex(r.n.id()))
	}
	// The operation that needs a block meets a read error again.
	_ = s.readScratch(ctx, spans, index, func(blocks [][]byte) {
		for _, r := range runs {
			s.ss.ifIdle(r.n, lockserver.Shared, func() {
				if r.n.in.Load() == r.in && r.n.lastGen.Load() == r.gen {
					r.n.data.Offer(r.in, r.first, r.count, func(i int) []byte { return blocks[i] })
				}
			})
			blocks = blocks[r.count:]
		}
	})
}

// cachedBlocks gives a directory only its cached blocks, so that listing it under a pin does not wait for the store.
type cachedBlocks struct {
	layout.Blocks
	dir *contents.File
}

// Get implements layout.Blocks.
func (c cachedBlocks) Get(block uint64) ([]byte, error) {
	if !c.dir.Cached(block) {
		return nil, errors.Of(errors.KindAgain)
	}
	return c.Blocks.Get(block)
}
