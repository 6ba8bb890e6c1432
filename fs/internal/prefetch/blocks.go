package prefetch

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore"
	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/wal"
)

const (
	// smallFileBlocks is the size up to which a batch has a file's contents.
	smallFileBlocks = 32
	// batchBlocksMax bounds the contents in one batch.
	batchBlocksMax = blockstore.ReadBlocksMax
)

// smallBlocks is how many blocks of an inode's content are prefetched for a need. in may be nil.
func (p *Prefetcher) smallBlocks(in *layout.Inode, need Need) uint64 {
	isSmallFile := in != nil && in.IsRegular() && in.Blocks > 0 && in.Size <= smallFileBlocks*blockSize
	hasPlainBlocks := isSmallFile && in.Flags&^(layout.FlagKeep|layout.FlagMapped) == 0 // not inline or being freed
	if need != Data || !hasPlainBlocks || !p.cachesContents() {
		return 0
	}
	return contents.BlocksFor(in.Size)
}

func (p *Prefetcher) cachesContents() bool { return p.ss.Cache.Limit() >= 4*batchBlocksMax }

// loadSmall reads the maps and the small contents of the cached inodes, in steps that fit the budget.
// A slow link gets one step.
func (p *Prefetcher) loadSmall(ctx context.Context, nodes []Node, need Need) {
	runs := p.mapPages(nodes)
	for _, n := range nodes {
		runs = p.appendMissing(runs, n, 0, p.smallBlocks(n.Inode(), need))
	}
	runs, _ = firstRuns(runs, batchBlocksMax*blockSize)
	for len(runs) > 0 {
		whole, free := p.Budget.room()
		// Read-ahead may fill the budget. Without a minimum, each small file would then cost a round trip.
		step, bytes := firstRuns(runs, max(free, whole/4))
		end, began := p.Budget.Begin(bytes), time.Now()
		fetched := p.loadStep(ctx, step)
		end(fetched*blockSize, time.Since(began))
		if p.Budget.isSlow() || ctx.Err() != nil {
			return
		}
		runs = runs[len(step):]
	}
}

// firstRuns returns the first run and as many more as fit into bytesMax, with their size.
func firstRuns(runs []blockRun, bytesMax int64) (first []blockRun, bytes int64) {
	for i, r := range runs {
		size := int64(r.count) * blockSize
		if i > 0 && bytes+size > bytesMax {
			return runs[:i], bytes
		}
		bytes += size
	}
	return runs, bytes
}

// loadStep reads runs from the store and the pool. Like loadRuns, it returns how many blocks have arrived.
func (p *Prefetcher) loadStep(ctx context.Context, runs []blockRun) int64 {
	var fetched atomic.Int64
	fetched.Add(p.loadRuns(ctx, slices.DeleteFunc(slices.Clone(runs), blockRun.isMapped)))
	var reads errgroup.Group
	reads.SetLimit(runningMax)
	for _, r := range runs {
		if r.isMapped() { // read under a pin, so that its slots cannot be freed meanwhile
			reads.Go(func() error { fetched.Add(p.readIfIdle(ctx, r.n, r.first, r.count)); return nil })
		}
	}
	_ = reads.Wait() // none fails
	return fetched.Load()
}

// mapPages returns the missing first map pages of the nodes. With its page, a file's first read goes straight to the
// pool. The first of several pages is left out, because it has no zeros.
func (p *Prefetcher) mapPages(nodes []Node) (runs []blockRun) {
	if !p.Rules().bringsMetadata || !p.cachesContents() {
		return nil
	}
	for _, n := range nodes {
		if in := n.Inode(); in != nil && in.MapPages == 1 {
			runs = p.appendMissing(runs, n, filemap.Base, 1)
		}
	}
	return runs
}

// blockRun is a run of an inode's blocks, with the state of the inode before the run is read.
type blockRun struct {
	n            Node
	in           *layout.Inode
	gen          wal.Gen
	first, count uint64
}

// isMapped reports whether the run is data that the file's map locates.
func (r blockRun) isMapped() bool { return r.in.MapPages > 0 && r.first != filemap.Base }

// appendMissing adds a run unless its first block is cached, or the store does not have the inode's last change yet.
func (p *Prefetcher) appendMissing(runs []blockRun, n Node, first, count uint64) []blockRun {
	r := blockRun{n: n, in: n.Inode(), gen: n.LastGen(), first: first, count: count}
	if count == 0 || r.in == nil || r.gen > p.ss.Durable() || n.Data().Cached(first) {
		return runs
	}
	return append(runs, r)
}

// loadRuns reads runs in one request. A revoke or a local change replaces the node's inode, which discards its run.
func (p *Prefetcher) loadRuns(ctx context.Context, runs []blockRun) (fetched int64) {
	if len(runs) == 0 {
		return 0
	}
	var spans []blockstore.ReadSpan
	var index uint64
	for _, r := range runs {
		spans = appendSpan(spans, layout.DataAddr(inoOf(r.n), r.first), r.count)
		index = max(index, p.ss.MinIndex(r.n))
	}
	blocks, _, err := p.ss.ReadPacked(ctx, spans, index)
	if err != nil {
		return 0
	}
	for _, r := range runs {
		p.ss.IfIdle(r.n, func() {
			if r.n.Inode() == r.in && r.n.LastGen() == r.gen {
				r.n.Data().Offer(r.in, r.first, r.count, func(i int, frame []byte) { blocks[fetched:][i].Unpack(frame) })
			}
		})
		fetched += int64(r.count)
	}
	return fetched
}

// appendSpan adds count blocks from a on, and joins neighbours.
func appendSpan(spans []blockstore.ReadSpan, a wal.Addr, count uint64) []blockstore.ReadSpan {
	if last := len(spans) - 1; last >= 0 && spans[last].VDisk == a.VDisk && spans[last].Block+spans[last].Count == a.Block {
		spans[last].Count += count
		return spans
	}
	return append(spans, blockstore.ReadSpan{VDisk: a.VDisk, Block: a.Block, Count: count})
}
