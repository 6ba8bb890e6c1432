package raftstore

import (
	"context"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/internal/errors"
	"dfs/wal"
)

// Catch-up makes this replica's device what a manifest says, by pulling from a replica that has applied at least as
// much the chunks that differ. Steps, each of which may be repeated after a crash:
//
//  1. note, durably, that a copy is under way (catchup.json: copying)
//  2. list the source's chunks, drop what it has not, and put those whose last index differs from ours, in steps; between two steps, redo what was
//     written meanwhile in all other chunks, which moves the goal on from the manifest's index (follow.go)
//  3. note the floor: the greatest index that a source had applied when it answered
//  4. ResetTo(goal)
//  5. note that the copy is done, and apply from the log what raft has handed over beyond it (copying.go); reads are served once the floor is
//     applied, and then the note goes
//
// The copy is fuzzy: chunks hold bytes of entries up to the floor, which redo writes again. Two chunks of one last index
// hold the same bytes, because all replicas applied the same log; but for one that was being put when this node crashed, or that redo has not
// brought to one index yet: it may hold bytes of later entries, too. So the floor is noted before a chunk beyond it is put, and the next copy never lowers it.
//
// Raft runs beside the copy: this replica votes and stores what is written. A source that has lost power cannot be copied from before it has a
// leader again, and that may take the vote of the very replica that copies.

// lostAfter is for how long a copy waits for a block that its sources have no good copy of, before it takes the rest without: a replica that has one may be
// starting again.
const lostAfter = 30 * time.Second

// pullFromAny copies from one source after another, for as long as it takes, until one copy is whole, and returns the floor.
func (n *Node) pullFromAny(goal *copyGoal) (floor uint64, err error) {
	ctx, cancel := n.runCtx()
	defer cancel()
	pause := 100 * time.Millisecond
	var damaged time.Time // since when the sources have a block without a good copy
	for {
		takeLost, lacks := !damaged.IsZero() && time.Since(damaged) >= lostAfter, false
		for _, source := range n.copySources(goal) {
			c := &pull{node: n, source: source, goal: goal, takeLost: takeLost}
			err := c.run(ctx)
			floor = max(floor, c.applied)
			if err == nil {
				return floor, nil
			}
			if n.isClosing() {
				return 0, errors.New(errors.KindUnavailable, "this node is shutting down")
			}
			if c.local {
				return 0, n.deadCopy(err)
			}
			lacks = lacks || errors.Is(err, errors.KindCorrupt)
			n.log.Warn("cannot copy from a replica; trying the next", "source", source, "err", err)
			n.copying.update(func(p *Progress) { p.LastError = err.Error() })
		}
		if !lacks {
			damaged = time.Time{}
		} else if damaged.IsZero() {
			damaged = time.Now()
		}
		select {
		case <-time.After(pause):
		case <-n.closing:
			return 0, errors.New(errors.KindUnavailable, "this node is shutting down")
		}
		pause = min(2*pause, 5*time.Second)
	}
}

// copySources lists the replicas to try: the leader where it was heard from, the members as far as this node knows them, then those of the manifest. The
// others may have moved since either was made.
func (n *Node) copySources(goal *copyGoal) []string {
	seen := map[string]bool{n.opts.Advertise: true, "": true}
	var out []string
	for _, s := range slices.Concat([]string{n.Leadership().Address}, n.peerAddresses(), goal.sources) {
		if !seen[s] {
			seen[s] = true
			out = append(out, s)
		}
	}
	return out
}

const (
	pullPage    = 1024
	pullTimeout = 30 * time.Second // of one request
)

// pull is one copy from one source.
type pull struct {
	node    *Node
	source  string
	goal    *copyGoal // the source must have applied its index
	work    pullWork
	applied uint64 // the greatest index the source told
	floor   uint64 // noted
	local   bool   // the error is of this node's device

	takeLost bool // blocks without a good copy are no error
}

func (c *pull) run(ctx context.Context) error {
	// A manifest from before a recovery names nodes of the old cluster, whose log went another way.
	if card, err := c.node.discovery.Probe(ctx, c.source); err == nil && card.Cluster != c.node.ClusterID() {
		return errors.New(errors.KindForeign, "the node at %s belongs to cluster %q", c.source, card.Cluster)
	}
	if err := c.askApplied(ctx); err != nil {
		return err
	}
	c.node.copying.update(func(p *Progress) {
		*p = Progress{Active: true, Source: c.source, Manifest: p.Manifest, Since: time.Now(), LastError: p.LastError}
	})
	for !c.work.listedAll || len(c.work.pending) > 0 {
		next := c.step
		if !c.work.listedAll && len(c.work.pending) < c.node.limits.CatchUpPending {
			next = c.list
		}
		if err := next(ctx); err != nil {
			return err
		}
	}
	return c.askApplied(ctx)
}

// list compares the next page of the source's chunks with this replica's. That goes far ahead of the fetching: what is made after it comes by the log, so
// a copy does not run after a file that grows.
func (c *pull) list(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	page, applied, err := c.node.opts.Peers.FetchChunks(ctx, c.source, c.work.listed, pullPage)
	if err == nil {
		err = c.told(applied)
	}
	if err != nil {
		return err
	}
	mine, err := c.localChunks(c.work.listed, page)
	if err != nil {
		c.local = true
		return err
	}
	same := c.work.add(page, mine)
	c.node.copying.update(func(p *Progress) {
		p.ChunksListed += uint64(len(page))
		p.ChunksDone += same
	})
	for id, last := range mine { // not at the source: gone
		gone := emptyChunk(id)
		gone.LastIndex = max(last, c.goal.index)
		if err := c.put(gone); err != nil {
			return err
		}
	}
	return nil
}

// step fetches the next few chunks, and follows the log in the pause behind that.
func (c *pull) step(ctx context.Context) error {
	start := c.beginStep()
	if err := c.fetch(ctx, c.work.take(c.node.limits.CatchUpStepBytes)); err != nil {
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

// pullWork is what a pull has still to do.
type pullWork struct {
	listed    *blockstore.ChunkID // the last chunk of the source that was compared; nil: none
	listedAll bool
	pending   []blockstore.ChunkID // those that differ and are not fetched yet, in order
}

// add notes the source's next page, takes its chunks out of mine, and tells how many had the same last index there.
func (w *pullWork) add(page []blockstore.ChunkInfo, mine map[blockstore.ChunkID]uint64) (same uint64) {
	w.listedAll = len(page) == 0
	for i, info := range page {
		if last, have := mine[info.ChunkID]; have && last == info.LastIndex {
			same++
		} else {
			w.pending = append(w.pending, info.ChunkID)
		}
		delete(mine, info.ChunkID)
		w.listed = &page[i].ChunkID
	}
	return same
}

// take takes the first pending chunks, until they may hold so many bytes.
func (w *pullWork) take(bytes int64) (ids []blockstore.ChunkID) {
	n := 0
	for ; n < len(w.pending) && bytes > 0; n++ {
		bytes -= int64(w.pending[n].Span().Count) * wal.BlockSize
	}
	ids, w.pending = w.pending[:n], w.pending[n:]
	return ids
}

// done tells whether a chunk is as the source had it, or absent as it was there.
func (w *pullWork) done(id blockstore.ChunkID) bool {
	_, pending := slices.BinarySearchFunc(w.pending, id, blockstore.ChunkID.Compare)
	return !pending && (w.listedAll || w.listed != nil && id.Compare(*w.listed) <= 0)
}

func (c *pull) askApplied(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	applied, err := c.node.opts.Peers.AppliedIndex(ctx, c.source)
	if err != nil {
		return err
	}
	return c.told(applied)
}

// told notes what the source has applied. It is looked at in every answer: an emptied node in the source's place would list nothing.
func (c *pull) told(applied uint64) error {
	if applied < c.goal.index {
		return errors.New(errors.KindNotReached, "replica %s has applied %d, less than the %d to be copied", c.source, applied, c.goal.index)
	}
	c.applied = max(c.applied, applied)
	return nil
}

// localChunks lists this device's chunks behind `after`, up to the page's last (an empty page: all the rest).
func (c *pull) localChunks(after *blockstore.ChunkID, page []blockstore.ChunkInfo) (map[blockstore.ChunkID]uint64, error) {
	mine := make(map[blockstore.ChunkID]uint64)
	for {
		list, err := c.node.applier.dev.Chunks(after, pullPage)
		if err != nil {
			return nil, err
		}
		for i, info := range list {
			if len(page) > 0 && info.Compare(page[len(page)-1].ChunkID) > 0 {
				return mine, nil
			}
			mine[info.ChunkID] = info.LastIndex
			after = &list[i].ChunkID
		}
		if len(list) < pullPage {
			return mine, nil
		}
	}
}

// fetch gets the chunks, several at a time, and puts them.
func (c *pull) fetch(ctx context.Context, want []blockstore.ChunkID) error {
	ctx, cancel := context.WithCancel(ctx)
	out := make(chan fetched)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	c.startFetching(ctx, &wg, want, out)
	for range want {
		var f fetched
		select {
		case f = <-out:
		case <-ctx.Done():
			return ctx.Err()
		}
		if f.err != nil {
			return f.err
		}
		c.applied = max(c.applied, f.applied)
		if err := c.noteFloor(f.chunk.LastIndex); err != nil {
			return err
		}
		if err := c.put(f.chunk); err != nil {
			return err
		}
		c.node.copying.update(func(p *Progress) {
			p.ChunksDone++
			p.ChunksPulled++
			p.Bytes += uint64(len(f.chunk.Data))
		})
	}
	return nil
}

// fetched is a chunk as its source gave it.
type fetched struct {
	chunk   blockstore.ChunkData
	applied uint64
	err     error
}

// startFetching fetches the chunks, several at a time, into out, until ctx ends.
func (c *pull) startFetching(ctx context.Context, wg *sync.WaitGroup, want []blockstore.ChunkID, out chan<- fetched) {
	ids := make(chan blockstore.ChunkID)
	for range min(c.node.limits.CatchUpParallel, len(want)) {
		wg.Go(func() {
			for id := range ids {
				var f fetched
				f.chunk, f.applied, f.err = c.fetchOne(ctx, id)
				select {
				case out <- f:
				case <-ctx.Done():
				}
			}
		})
	}
	wg.Go(func() {
		defer close(ids)
		for _, id := range want {
			select {
			case ids <- id:
			case <-ctx.Done():
				return
			}
		}
	})
}

func (c *pull) fetchOne(ctx context.Context, id blockstore.ChunkID) (blockstore.ChunkData, uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	fetch := c.node.opts.Peers.FetchChunk
	if from, ok := c.node.opts.Peers.(LostFetcher); ok && c.takeLost {
		fetch = from.FetchWithLost
	}
	chunk, applied, err := fetch(ctx, c.source, id, c.goal.index)
	if err == nil && chunk.ChunkID != id {
		err = errors.New(errors.KindCorrupt, "asked for chunk %v, got %v", id, chunk.ChunkID)
	}
	if err == nil && len(chunk.Lost) > 0 {
		c.node.log.Error("blocks are copied as damaged: no replica gave a good copy", "vdisk", id.VDisk, "chunk", id.Chunk, "source", c.source)
	}
	if err == nil && len(chunk.Data)+len(chunk.Lost) == 0 {
		last := chunk.LastIndex
		chunk = emptyChunk(id)
		chunk.LastIndex = last
	}
	return chunk, applied, err
}

// noteFloor comes before a chunk that was changed at index. Few were changed since the last note, so there are few notes.
func (c *pull) noteFloor(index uint64) error {
	if index <= c.floor {
		return nil
	}
	floor, err := c.node.raiseFloor(c.applied)
	c.floor, c.local = floor, err != nil
	return err
}

func (c *pull) put(chunk blockstore.ChunkData) error {
	if err := c.node.applier.dev.PutChunk(chunk); err != nil {
		// What the source sent may be nonsense; anything else is this node's own disk.
		c.local = !errors.Is(err, errors.KindInvalid)
		return errors.New(errors.KindOf(err), "cannot put chunk %v: %w", chunk.ChunkID, err)
	}
	return nil
}

// emptyChunk is a chunk without a present block.
func emptyChunk(id blockstore.ChunkID) blockstore.ChunkData {
	return blockstore.ChunkData{ChunkInfo: blockstore.ChunkInfo{ChunkID: id}, Present: make([]byte, id.Span().Count/8)}
}
