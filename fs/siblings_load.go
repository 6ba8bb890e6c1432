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

// lockAndLoad calls lock, which requests locks of the nodes, and loads the inodes of those that it gets, at index or
// later. Behind a far link it reads all inodes while it waits for the locks. It then reads an inode again only if its
// grant shows that the first read may have missed a change.
func (s *siblings) lockAndLoad(ctx context.Context, nodes []*node, index uint64, lock func()) error {
	if !s.ss.s.isFar() {
		lock()
		return s.loadHeld(ctx, nodes, index)
	}
	var locking sync.WaitGroup
	locking.Go(lock)
	read, err := s.readInodes(ctx, unloaded(nodes), max(index, s.lastIndex.Load()))
	locking.Wait()
	if err != nil {
		return err
	}
	s.keepInodes(read)
	outdated := slices.DeleteFunc(read.nodes, func(n *node) bool { return s.isCurrent(n, read.index) })
	return s.loadHeld(ctx, outdated, index)
}

// loadHeld reads, at index or later, those inodes that are not cached and whose locks are held.
func (s *siblings) loadHeld(ctx context.Context, nodes []*node, index uint64) error {
	read, err := s.readInodes(ctx, slices.DeleteFunc(unloaded(nodes), s.lacksLock), index)
	s.keepInodes(read)
	return err
}

func (s *siblings) lacksLock(n *node) bool { return s.ss.be.Clerk.Held(n.id()) == lockserver.None }

// unloaded returns the nodes whose inodes are not cached, in ascending order.
func unloaded(nodes []*node) []*node {
	missing := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n.in.Load() != nil })
	slices.SortFunc(missing, byIno)
	return missing
}

// inodeRead is the inodes of some nodes at one index of the log. A free or damaged inode is nil.
type inodeRead struct {
	nodes  []*node
	inodes []*layout.Inode
	index  uint64
}

// readInodes reads in one request, at index or later. It needs no locks, and caches nothing.
func (s *siblings) readInodes(ctx context.Context, nodes []*node, index uint64) (inodeRead, error) {
	ss := s.ss
	if len(nodes) == 0 {
		return inodeRead{}, nil
	}
	for _, n := range nodes {
		index = max(index, ss.be.Clerk.MinIndex(n.id()))
	}
	index = max(index, ss.minIndex(nodes[0].id()))
	s.lastIndex.Store(index)
	blocks, index, err := ss.reader.readPacked(ctx, inodeSpans(nodes), index)
	if err != nil {
		return inodeRead{}, err
	}
	read := inodeRead{nodes: nodes, inodes: make([]*layout.Inode, len(nodes)), index: index}
	block := make([]byte, blockSize)
	for i, n := range nodes {
		blocks[i].Unpack(block)
		if in, err := ss.decodeInode(n.ino, block); err == nil {
			read.inodes[i] = in
		}
	}
	return read, nil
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

// keepInodes caches the current inodes of a read whose locks are held. A local change has left its inode cached.
func (s *siblings) keepInodes(read inodeRead) {
	for i, n := range read.nodes {
		if in := read.inodes[i]; in != nil {
			s.ss.ifIdle(n, lockserver.Shared, func() {
				if n.in.Load() == nil && s.isCurrent(n, read.index) {
					n.loaded(in)
				}
			})
		}
	}
}

// isCurrent reports whether a read at index has all changes that other mounts made before n's lock was granted.
func (s *siblings) isCurrent(n *node, index uint64) bool {
	return s.ss.be.Clerk.MinIndex(n.id()) <= index
}

// smallBlocks is how many blocks of an inode's content are prefetched for a need.
func (s *siblings) smallBlocks(in *layout.Inode, need locality.Need) uint64 {
	switch {
	case in.Flags&^(layout.FlagKeep|layout.FlagMapped) != 0: // inline or being freed
	case !s.cachesContents():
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
	if need != locality.Attrs {
		runs = s.mapPages(nodes)
	}
	for _, n := range nodes {
		if in := n.in.Load(); in != nil {
			runs = s.appendMissing(runs, n, 0, s.smallBlocks(in, need))
		}
	}
	began := time.Now()
	for left := uint64(batchBlocksMax); len(runs) > 0 && runs[0].count <= left; {
		step, blocks := firstRuns(runs, min(left, s.windowBlocks()))
		s.loadStep(ctx, step, blocks)
		if isSlow := time.Since(began) > progress.WindowTime; isSlow || ctx.Err() != nil {
			return
		}
		runs = runs[len(step):]
		left -= blocks
	}
}

// firstRuns returns the first run and as many more as fit into blocksMax, with the number of their blocks.
func firstRuns(runs []blockRun, blocksMax uint64) (first []blockRun, blocks uint64) {
	for i, r := range runs {
		if i > 0 && blocks+r.count > blocksMax {
			return runs[:i], blocks
		}
		blocks += r.count
	}
	return runs, blocks
}

func (s *siblings) windowBlocks() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return uint64(s.window.Bytes() / blockSize)
}

// loadStep reads runs of so many blocks from the store and the pool, and lets the window follow their rate.
func (s *siblings) loadStep(ctx context.Context, runs []blockRun, blocks uint64) {
	began := time.Now()
	s.loadRuns(ctx, slices.DeleteFunc(slices.Clone(runs), blockRun.mapped))
	var reads errgroup.Group
	reads.SetLimit(prefetchesMax)
	for _, r := range runs {
		if r.mapped() { // read under a pin, so that its slots cannot be freed meanwhile
			reads.Go(func() error { s.ss.prefetch.read(ctx, r.n, r.first, r.count); return nil })
		}
	}
	_ = reads.Wait() // none fails
	s.mu.Lock()
	defer s.mu.Unlock()
	s.window.Note(int64(blocks)*blockSize, int64(blocks)*blockSize, time.Since(began))
}

// mapPages returns the missing first map pages of the nodes, behind a far link. With its page, a file's first read goes
// straight to the pool. The first of several pages is left out, because it has no zeros.
func (s *siblings) mapPages(nodes []*node) (runs []blockRun) {
	if !s.ss.s.isFar() || !s.cachesContents() {
		return nil
	}
	for _, n := range nodes {
		if in := n.in.Load(); in != nil && in.MapPages == 1 {
			runs = s.appendMissing(runs, n, firstMapPage, 1)
		}
	}
	return runs
}

func (s *siblings) cachesContents() bool { return s.ss.cache.Limit() >= 4*batchBlocksMax }

// blockRun is a run of an inode's blocks, with the state of the inode before the run is read.
type blockRun struct {
	n            *node
	in           *layout.Inode
	gen          uint64
	first, count uint64
}

// mapped reports whether the run is data that the file's map locates.
func (r blockRun) mapped() bool { return r.in.MapPages > 0 && r.first != firstMapPage }

// appendMissing adds a run unless its first block is cached, or the store does not have the inode's last change yet.
func (s *siblings) appendMissing(runs []blockRun, n *node, first, count uint64) []blockRun {
	r := blockRun{n: n, in: n.in.Load(), gen: n.lastGen.Load(), first: first, count: count}
	if count == 0 || r.in == nil || r.gen > uint64(s.ss.be.Log.Durable()) || n.data.Cached(first) {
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
	blocks, _, err := s.ss.reader.readPacked(ctx, spans, index)
	if err != nil {
		return // the operation that needs a block meets the error again
	}
	for _, r := range runs {
		s.ss.ifIdle(r.n, lockserver.Shared, func() {
			if r.n.in.Load() == r.in && r.n.lastGen.Load() == r.gen {
				r.n.data.Offer(r.in, r.first, r.count, func(i int, frame []byte) { blocks[i].Unpack(frame) })
			}
		})
		blocks = blocks[r.count:]
	}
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
