package replsync

import (
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
	"dfs/wal"
)

// LostAfter is how long a copy waits for a block of which no source has a good copy, before it continues without the
// block. A replica that has one may be restarting.
const LostAfter = 30 * time.Second

// sources is the copier's access to the other replicas.
type sources struct {
	fetcher   Fetcher
	discovery *identity.Discovery
	leader    func() string
	peers     func() []string
}

// list returns the addresses to try: the leader's, the known members', then the manifest's. The latter two may be out
// of date.
func (s *sources) list(goal *copyGoal) []string {
	if slices.ContainsFunc(s.peers(), func(addr string) bool { return slices.Contains(goal.majority, addr) }) {
		return goal.majority
	}
	seen := map[string]bool{s.discovery.Advertise: true, "": true}
	var out []string
	for _, addr := range slices.Concat([]string{s.leader()}, s.peers(), goal.sources) {
		if !seen[addr] {
			seen[addr] = true
			out = append(out, addr)
		}
	}
	return out
}

// checkCluster refuses a node of another cluster. A manifest from before a recovery names nodes whose log has diverged.
func (s *sources) checkCluster(ctx context.Context, addr string) error {
	if card, err := s.discovery.Probe(ctx, addr); err == nil && card.Cluster != s.discovery.Self.Cluster() {
		return errors.New(errors.KindForeign, "the node at %s belongs to cluster %q", addr, card.Cluster)
	}
	return nil
}

// pullFromAny tries one source after another until a pull completes, and returns the floor.
func (c *Copier) pullFromAny(goal *copyGoal) (floor uint64, err error) {
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: 5 * time.Second}
	var damagedSince time.Time // since when the sources have had a block without a good copy
	for {
		takeLost, damaged := !damagedSince.IsZero() && time.Since(damagedSince) >= LostAfter, false
		for _, source := range c.sources.list(c.currentGoal()) {
			p := &pull{copier: c, source: source, goal: goal, takeLost: takeLost}
			err := p.run(c.life)
			floor = max(floor, p.applied)
			switch {
			case err == nil:
				return floor, nil
			case c.applier.Closing():
				return 0, err
			case p.local:
				return 0, c.die(err)
			}
			damaged = damaged || errors.Is(err, errors.KindCorrupt)
			c.log.Warn("cannot copy from a replica; trying the next", "source", source, "err", err)
			c.update(func(p *Progress) { p.LastError = err.Error() })
		}
		if !damaged {
			damagedSince = time.Time{}
		} else if damagedSince.IsZero() {
			damagedSince = time.Now()
		}
		if err := backoff.Wait(c.life); err != nil {
			return 0, err
		}
	}
}

const (
	pullPage    = 1024
	pullTimeout = 30 * time.Second // of one request, without the time in which it moves
)

// pull is one attempt to copy from one source.
type pull struct {
	copier  *Copier
	source  string
	goal    *copyGoal // the source must have applied its index
	work    pullWork
	applied uint64 // the highest index that the source has reported
	floor   uint64 // as recorded in the mark
	stored  int64  // bytes put, whether fetched or reused
	local   bool   // the error is this node's, not the source's

	takeLost bool // blocks without a good copy are copied as damaged
}

func (c *pull) run(ctx context.Context) error {
	if err := c.copier.sources.checkCluster(ctx, c.source); err != nil {
		return err
	}
	if err := c.askApplied(ctx); err != nil {
		return err
	}
	c.copier.update(func(p *Progress) {
		*p = Progress{Active: true, Source: c.source, Manifest: p.Manifest, Since: time.Now(), LastError: p.LastError}
	})
	if isRepair := len(c.goal.majority) > 0; isRepair { // nobody has voted on the other chunks, so they only follow the log
		c.work = pullWork{listedAll: true, pending: c.goal.outvoted}
	}
	for !c.work.listedAll || len(c.work.pending) > 0 {
		next := c.step
		if !c.work.listedAll && len(c.work.pending) < c.copier.limits.CatchUpPending {
			next = c.list
		}
		if err := next(ctx); err != nil {
			return err
		}
	}
	return c.askApplied(ctx)
}

// list compares the next page of the source's chunks with the local ones. Listing runs far ahead of fetching, and
// chunks created later arrive through the log, so a copy does not chase a growing file.
func (c *pull) list(ctx context.Context) error {
	ctx, cancel := progress.WithTimeout(ctx, pullTimeout)
	defer cancel()
	page, applied, err := c.copier.sources.fetcher.FetchStacks(ctx, c.source, c.work.listed, pullPage)
	if err == nil {
		err = c.noteApplied(applied)
	}
	if err != nil {
		return err
	}
	local, err := c.localChunks(c.work.listed, page)
	if err != nil {
		c.local = true
		return err
	}
	same := c.work.add(page, local)
	c.copier.update(func(p *Progress) {
		p.ChunksListed += uint64(len(page))
		p.ChunksDone += same
	})
	for id, last := range local { // the source no longer has these
		gone := emptyChunk(id)
		gone.LastIndex = max(last, c.goal.index)
		if err := c.put(blockstore.Layer{ChunkData: gone}); err != nil {
			return err
		}
	}
	return nil
}

// step fetches one batch of chunks, and follows the log during the pause after it.
func (c *pull) step(ctx context.Context) error {
	start := c.beginStep()
	if err := c.fetch(ctx, c.work.take(c.copier.limits.CatchUpStepBytes)); err != nil {
		return err
	}
	resume := time.After(c.pause(start))
	if err := c.follow(ctx); err != nil {
		return err
	}
	select {
	case <-resume:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// pullWork is the remaining work of a pull.
type pullWork struct {
	listed    *blockstore.ChunkID // the last chunk that was compared; nil: none
	listedAll bool
	pending   []blockstore.ChunkID // chunks that differ and are not fetched yet, in order
}

// add queues the chunks of a page that differ from the local ones, and removes the page's chunks from local. It
// returns the number of equal chunks.
func (w *pullWork) add(page []blockstore.ChunkInfo, local map[blockstore.ChunkID]uint64) (same uint64) {
	w.listedAll = len(page) == 0
	for i, info := range page {
		if last, have := local[info.ChunkID]; have && last == info.LastIndex {
			same++
		} else {
			w.pending = append(w.pending, info.ChunkID)
		}
		delete(local, info.ChunkID)
		w.listed = &page[i].ChunkID
	}
	return same
}

// take dequeues pending chunks until their size reaches bytes.
func (w *pullWork) take(bytes int64) (ids []blockstore.ChunkID) {
	n := 0
	for ; n < len(w.pending) && bytes > 0; n++ {
		bytes -= int64(w.pending[n].Span().Count) * wal.BlockSize
	}
	ids, w.pending = w.pending[:n], w.pending[n:]
	return ids
}

// done reports whether a chunk matches the source's, which includes being absent on both.
func (w *pullWork) done(id blockstore.ChunkID) bool {
	_, pending := slices.BinarySearchFunc(w.pending, id, blockstore.ChunkID.Compare)
	return !pending && (w.listedAll || w.listed != nil && id.Compare(*w.listed) <= 0)
}

func (c *pull) askApplied(ctx context.Context) error {
	ctx, cancel := progress.WithTimeout(ctx, pullTimeout)
	defer cancel()
	applied, err := c.copier.sources.fetcher.AppliedIndex(ctx, c.source)
	if err != nil {
		return err
	}
	return c.noteApplied(applied)
}

// noteApplied checks and records the source's applied index. Every listing is checked, because an emptied node at the
// source's address would list nothing.
func (c *pull) noteApplied(applied uint64) error {
	if applied < c.goal.index {
		return errors.New(errors.KindNotReached, "replica %s has applied %d, less than the %d to be copied", c.source,
			applied, c.goal.index)
	}
	c.applied = max(c.applied, applied)
	return nil
}

// localChunks returns the last indexes of the local chunks after the given one, up to the page's last. An empty page
// stands for all remaining chunks.
func (c *pull) localChunks(after *blockstore.ChunkID, page []blockstore.ChunkInfo) (map[blockstore.ChunkID]uint64, error) {
	local := make(map[blockstore.ChunkID]uint64)
	for {
		list, err := c.copier.dev.Stacks(after, pullPage)
		if err != nil {
			return nil, err
		}
		for i, info := range list {
			if len(page) > 0 && info.Compare(page[len(page)-1].ChunkID) > 0 {
				return local, nil
			}
			local[info.ChunkID] = info.LastIndex
			after = &list[i].ChunkID
		}
		if len(list) < pullPage {
			return local, nil
		}
	}
}

// noteFloor must precede storing a chunk that changed at index. It rarely writes, because it records the source's
// applied index and few chunks change after that.
func (c *pull) noteFloor(index uint64) error {
	if index <= c.floor {
		return nil
	}
	floor, err := c.copier.mark.raiseFloor(c.applied)
	c.floor, c.local = floor, err != nil
	return err
}

func (c *pull) put(chunk blockstore.Layer) error {
	if err := c.copier.dev.PutLayer(chunk); err != nil {
		// KindInvalid blames the source's data. Anything else is the local disk.
		c.local = !errors.Is(err, errors.KindInvalid)
		return errors.New(errors.KindOf(err), "cannot put chunk %v: %w", chunk.ChunkID, err)
	}
	return nil
}

// emptyChunk is a chunk without a present block.
func emptyChunk(id blockstore.ChunkID) blockstore.ChunkData {
	return blockstore.ChunkData{ChunkID: id, Present: make([]byte, id.Span().Count/8)}
}
