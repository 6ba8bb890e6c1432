package prefetch

import (
	"context"
	"slices"
	"time"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/lockserver"
)

const (
	// batchTimeout bounds one batch.
	batchTimeout = 2 * time.Second
	// longNamesPerBucket bounds the buckets that are read of a directory whose size is only guessed.
	longNamesPerBucket = 8
)

// spawn runs a batch in the background.
func (p *Prefetcher) spawn(b *Batch) {
	patience := p.Rules().Patience
	b.patience = waitMax + patience
	p.ss.Go(func(ctx context.Context) {
		ctx, cancel := progress.WithTimeout(b.meter.Attach(ctx), batchTimeout+patience)
		defer cancel()
		p.fetch(ctx, b)
	})
}

func (p *Prefetcher) fetch(ctx context.Context, b *Batch) {
	b.after.Wait(ctx) // it reads the same inodes
	b.after = nil
	listings := p.listDirs(ctx, b)
	nodes := p.getAll(slices.Concat(listings...))
	for ino := max(b.group.from, layout.FirstIno); b.isRange() && ino < b.group.to; ino++ {
		nodes = append(nodes, p.ss.Get(ino))
	}
	defer p.putAll(nodes)
	read, _ := p.loadFor(ctx, b, nodes, b.need.mode())
	if len(read.nodes) > 0 {
		p.Budget.inodeBytes.Store(read.bytes / int64(len(read.nodes)))
	}
	b.arrived(read.bytes, read.took)
	if p.Rules().savesSeeks && p.ss.CacheInodes >= rangesKept*RangeInodes {
		p.groups.read(b, read.nodes)
	}
	for i, entries := range listings {
		p.Listed(b.dirs[i].ino, entries)
	}
	if b.need != Attrs {
		p.walks.advance(b.walk) // the next level is fetched beside the contents of this one
		p.loadSmall(ctx, nodes, b.need)
	}
	for _, n := range nodes {
		n.Hints().isLeftOut.Store(!p.holds(n, b.need.mode()))
		if b.walk == nil && p.isReady(n, b.need) && exists(n.Inode()) {
			b.size.Add(1)
			n.Hints().unused[b.need].Store(b)
		}
	}
	b.finish(&p.Budget)
	p.walks.advance(b.walk)
	if b.walk == nil {
		p.loadRuns(ctx, p.mapPages(nodes)) // a listing does not wait for these
	}
}

// listDirs returns b's entries in each of its directories. It stops early if they are more than a walk has guessed.
func (p *Prefetcher) listDirs(ctx context.Context, b *Batch) (listings [][]layout.Entry) {
	var dirs []Node
	for _, sub := range b.dirs {
		dirs = append(dirs, p.ss.Get(sub.ino))
	}
	defer p.putAll(dirs)
	if b.walk != nil {
		_, _ = p.loadFor(ctx, b, dirs, lockserver.Shared) // usually the previous batch has brought them
	}
	var buckets []blockRun
	for i, dir := range dirs {
		buckets = p.appendBuckets(buckets, dir, b.group.from, 2*sliceBuckets+b.dirs[i].entries/longNamesPerBucket)
	}
	p.loadRuns(ctx, buckets[:min(len(buckets), batchInodes)])
	for i, total := 0, 0; i < len(dirs) && total < batchInodes; i++ {
		listings = append(listings, p.listCached(ctx, dirs[i], b.group, max(b.dirs[i].entries, batchInodes)))
		total += len(listings[i])
	}
	return listings
}

// appendBuckets adds the missing ones among the next count buckets that a listing reads from a cookie on.
func (p *Prefetcher) appendBuckets(runs []blockRun, dir Node, cookie uint64, count int) []blockRun {
	if in := dir.Inode(); isDir(in) {
		for _, block := range slices.Sorted(slices.Values(layout.OpenDir(in, nil).BlocksAfter(cookie, count))) {
			runs = p.appendMissing(runs, dir, block, 1)
		}
	}
	return runs
}

// listCached returns at most limit entries of a slice of dir. It stops early at a bucket that is not cached.
func (p *Prefetcher) listCached(ctx context.Context, dir Node, g group, limit int) (entries []layout.Entry) {
	p.ss.IfIdle(dir, func() {
		in := dir.Inode()
		if !isDir(in) || in.Freeing() {
			return
		}
		var frames contents.Changes
		defer frames.Reset(p.ss.Cache)
		d := layout.OpenDir(in, cachedBlocks{frames.Metadata(ctx, dir.Data()), dir.Data()})
		_ = d.Iterate(max(g.from, 1)-1, func(e layout.Entry) bool {
			if e.Cookie < g.to && !isDot(e) {
				entries = append(entries, e)
			}
			return e.Cookie < g.to && len(entries) < limit
		})
	})
	return entries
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

// getAll returns the nodes of some entries, each with a reference.
func (p *Prefetcher) getAll(entries []layout.Entry) (nodes []Node) {
	for _, e := range entries {
		nodes = append(nodes, p.ss.Get(e.Ino))
	}
	return nodes
}

func (p *Prefetcher) putAll(nodes []Node) {
	for _, n := range nodes {
		p.ss.Put(n)
	}
}
