// Package collector frees the dropped slots to which no view points.
//
// For each segment it reads the dropped slots, then the live view, then the list of snapshots, then each snapshot. No
// read is older than the one before; spec/pool.md says why. A failed read keeps a slot. A live pointer to a dropped
// slot stops the collector. A slot that a snapshot holds is examined again only when that snapshot is removed.
// Before a slot with a known owner is freed, a second member repeats those reads on its own replica.
package collector

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
)

const (
	workers    = 8
	retryAfter = 10 * time.Second // for a segment with slots that could not be examined
)

// Cluster is what a Collector needs of the leader. It is safe for concurrent use.
type Cluster interface {
	Views
	// Summary lists the slots in one copy, within a bounded time.
	Summary(ctx context.Context, disk slot.DiskID, part slot.Part) ([]slot.Info, error)
	// EachPage calls f with each map page that a view has, at minIndex or later.
	EachPage(ctx context.Context, v blockstore.View, minIndex uint64, f func(filemap.PageAddr) error) error
	// Confirm reports whether a second member finds no use of some slots of one segment either.
	Confirm(ctx context.Context, unused []slot.Info) bool
	// Propose returns when the changes are applied.
	Propose(ctx context.Context, changes ...table.Change) error
}

// heldSlots is the dropped slots of a segment to which one snapshot points.
type heldSlots struct {
	view  blockstore.View
	slots slot.Set
}

// Collector serves one term of a leader. Only one Round may run at a time.
type Collector struct {
	cluster    Cluster
	log        *slog.Logger
	nextSearch time.Time // for lost slots

	mu        sync.Mutex
	bySegment map[slot.SegmentID][]heldSlots
	held      map[blockstore.View]byOldest // the blocks of all heldSlots
	failed    map[slot.SegmentID]time.Time
	lost      lostSlots // of this round
	stopped   string
}

// New returns a Collector.
func New(cluster Cluster, log *slog.Logger) *Collector {
	return &Collector{cluster: cluster, log: log, bySegment: map[slot.SegmentID][]heldSlots{},
		held: map[blockstore.View]byOldest{}, failed: map[slot.SegmentID]time.Time{}}
}

// Status returns the dropped blocks that existing snapshots are known to hold, and why the collector has stopped.
func (c *Collector) Status() (heldBlocks uint64, stopped string) {
	views := c.cluster.Snapshots()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, v := range views {
		for _, blocks := range c.held[v] {
			heldBlocks += blocks
		}
	}
	return heldBlocks, c.stopped
}

// Stalled reports whether some dropped slots could not be examined lately.
func (c *Collector) Stalled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.failed) > 0
}

// Resume lets a stopped collector try again.
func (c *Collector) Resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = ""
	clear(c.failed)
}

// Round examines the dropped slots of the table at the given log index.
func (c *Collector) Round(ctx context.Context, t *table.Table, index uint64) {
	if t.Recovered {
		return
	}
	c.expire(c.cluster.Snapshots())
	c.lost = lostSlots{}
	var group errgroup.Group
	group.SetLimit(workers)
	for _, s := range t.Segments {
		if due := c.due(s); due != "" && ctx.Err() == nil {
			group.Go(func() error { return c.collect(ctx, s, due, index) })
		}
	}
	if err := cmp.Or(group.Wait(), c.collectLost(ctx, c.lost, index)); err != nil {
		c.log.Debug("cannot free pool slots; will retry", "error", err)
	}
}

// expire forgets old failures, and what removed snapshots held.
func (c *Collector) expire(views []blockstore.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.failed, func(_ slot.SegmentID, at time.Time) bool { return time.Since(at) >= retryAfter })
	for v := range c.held {
		if slices.Contains(views, v) {
			continue
		}
		delete(c.held, v)
		for id, list := range c.bySegment {
			c.bySegment[id] = slices.DeleteFunc(list, func(h heldSlots) bool { return h.view == v })
			if len(c.bySegment[id]) == 0 {
				delete(c.bySegment, id)
			}
		}
	}
}

// due returns the slots of a segment that need examining.
func (c *Collector) due(s *table.Segment) slot.Set {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.Dropped == "" || c.stopped != "" || !c.failed[s.ID].IsZero() {
		return ""
	}
	due := s.Dropped
	for _, h := range c.bySegment[s.ID] {
		due = due.Minus(h.slots)
	}
	return due
}

func (c *Collector) collect(ctx context.Context, s *table.Segment, due slot.Set, index uint64) error {
	infos, lost := c.owners(ctx, s, due)
	live, infos := split(ctx, c.cluster, blockstore.Live, infos, index)
	if len(live) > 0 {
		c.stop(live[0])
		return nil
	}
	views := c.cluster.Snapshots()
	for i, v := range slices.Backward(views) {
		var held []slot.Info
		held, infos = split(ctx, c.cluster, v, infos, index)
		blocks := byOldest{}
		c.findOldest(ctx, views[:i+1], held, index, blocks)
		slots, _ := total(held)
		c.remember(s.ID, heldSlots{v, slots}, blocks)
		due = due.Minus(slots)
	}
	if len(infos) > 0 && !c.cluster.Confirm(ctx, infos) {
		infos = nil
	}
	slots, blocks := total(infos)
	c.mu.Lock()
	if len(lost) > 0 {
		c.lost[s.ID], _ = total(lost)
	}
	if slots != due {
		c.failed[s.ID] = time.Now()
	}
	stopped := c.stopped != ""
	c.mu.Unlock()
	if slots == "" || stopped {
		return nil
	}
	return c.cluster.Propose(ctx, table.FreeSlots{Segment: s.ID, Slots: slots, Blocks: blocks})
}

// owners asks the copies about the wanted slots. A slot is lost if the table and every copy agree that no disk holds
// it. Its owner is then unknown.
func (c *Collector) owners(ctx context.Context, s *table.Segment, wanted slot.Set) (found, lost []slot.Info) {
	absent := s.Lacking(table.AnyCopy)
	for i := 0; i < len(s.Copies) && wanted != ""; i++ {
		infos, err := c.cluster.Summary(ctx, s.Copies[i].Disk, slot.Part{Segment: s.ID, Shard: s.Copies[i].Shard})
		if err != nil {
			absent = ""
			continue
		}
		for _, info := range infos {
			if info.Segment == s.ID && wanted.Has(info.Slot) {
				found = append(found, info)
			}
		}
		known, _ := total(found)
		wanted = wanted.Minus(known)
	}
	for n := range wanted.Intersect(absent).All() {
		lost = append(lost, slot.Info{Ref: slot.Ref{Segment: s.ID, Slot: n}, Mask: slot.Full})
	}
	return found, lost
}

// split divides slots by whether a view points to them. A slot whose pointer cannot be read is in neither list.
func split(ctx context.Context, views Views, v blockstore.View, infos []slot.Info,
	index uint64) (used, unused []slot.Info) {
	byPage := map[filemap.PageAddr][]slot.Info{}
	for _, info := range infos {
		at := filemap.PageOf(info.Owner)
		byPage[at] = append(byPage[at], info)
	}
	for at, infos := range byPage {
		page, err := views.Page(ctx, v, at, index)
		if err != nil {
			continue
		}
		for _, info := range infos {
			if p, err := filemap.Get(page, info.Owner); err == nil && p.Ref == info.Ref {
				used = append(used, info)
			} else if err == nil {
				unused = append(unused, info)
			}
		}
	}
	return used, unused
}

func total(infos []slot.Info) (_ slot.Set, blocks uint64) {
	slots := make([]int, len(infos))
	for i, info := range infos {
		slots[i] = info.Slot
		blocks += uint64(info.Mask.Count())
	}
	return slot.SetOf(slots...), blocks
}

func (c *Collector) remember(id slot.SegmentID, h heldSlots, blocks byOldest) {
	if h.slots == "" {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held[h.view] == nil {
		c.held[h.view] = byOldest{}
	}
	for oldest, n := range blocks {
		c.held[h.view][oldest] += n
	}
	list := c.bySegment[id]
	if i := slices.IndexFunc(list, func(old heldSlots) bool { return old.view == h.view }); i >= 0 {
		list[i].slots = list[i].slots.Union(h.slots)
	} else {
		c.bySegment[id] = append(list, h)
	}
}

func (c *Collector) stop(live slot.Info) {
	reason := fmt.Sprintf("inode %d points to slot %v, which was dropped", live.Ino, live.Ref)
	c.log.Error("the pool frees no more space: dfs status names the next steps", "because", reason)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = reason
}
