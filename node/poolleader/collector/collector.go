// Package collector frees the dropped slots to which no view points.
//
// For each segment it reads the dropped slots, then the live view, then the list of snapshots, then each snapshot. No
// read is older than the one before; spec/pool.md says why. A failed read keeps a slot. A live pointer to a dropped
// slot stops the collector. A slot that a snapshot holds is examined again only when that snapshot is removed.
// Before a slot with a known owner is freed, a second member repeats those reads on its own replica.
//
// A revival in a segment voids all that was read of it: the table refuses the free, a live pointer is no alarm, and the
// next round examines the segment's held slots again.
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
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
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
	// Confirm reports whether a second member finds no use of some slots of one segment either. They were dropped at
	// the given log index.
	Confirm(ctx context.Context, unused []slot.Info, index uint64) bool
	// Propose returns when the changes are applied.
	Propose(ctx context.Context, changes ...table.Change) error
}

// heldSlots is the dropped slots of a segment to which one snapshot points.
type heldSlots struct {
	view   blockstore.View
	slots  slot.Set
	blocks byHolders
}

// Collector serves one term of a leader. Only one Round may run at a time.
type Collector struct {
	cluster    Cluster
	log        *slog.Logger
	nextSearch time.Time // for lost slots
	lastRound  uint64    // the log index of its table

	mu        sync.Mutex
	bySegment map[slot.SegmentID][]heldSlots
	held      map[blockstore.View]byHolders // the blocks of all heldSlots
	failed    map[slot.SegmentID]time.Time
	lost      lostSlots // of this round
	stopped   string
}

// New returns a Collector.
func New(cluster Cluster, log *slog.Logger) *Collector {
	return &Collector{cluster: cluster, log: log, bySegment: map[slot.SegmentID][]heldSlots{},
		held: map[blockstore.View]byHolders{}, failed: map[slot.SegmentID]time.Time{}}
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
	c.forgetRevived(t, c.lastRound)
	c.lastRound = index
	c.lost = lostSlots{}
	var group errgroup.Group
	group.SetLimit(workers)
	for _, s := range t.Segments {
		if due := c.due(s); due != "" && ctx.Err() == nil {
			group.Go(func() error { return c.collect(ctx, s, due, index) })
		}
	}
	if err := cmp.Or(group.Wait(), c.collectLost(ctx, t, c.lost, index)); err != nil {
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

// forgetRevived forgets the held slots of each segment with a revival after index. Some may be live, or have more holders.
func (c *Collector) forgetRevived(t *table.Table, index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range t.Segments {
		if s.Revived <= index {
			continue
		}
		for _, h := range c.bySegment[s.ID] {
			c.held[h.view].subtract(h.blocks)
		}
		delete(c.bySegment, s.ID)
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
		c.stopUnlessRevived(live, index)
		return nil
	}
	views := c.cluster.Snapshots()
	for i, v := range slices.Backward(views) {
		var held []slot.Info
		held, infos = split(ctx, c.cluster, v, infos, index)
		slots, _ := total(held)
		c.remember(s.ID, heldSlots{v, slots, c.findHolders(ctx, s, views[:i+1], held, index)})
		due = due.Minus(slots)
	}
	if len(infos) > 0 && !c.cluster.Confirm(ctx, infos, index) {
		infos = nil
	}
	slots, blocks := total(infos)
	if slots != due && c.cluster.RevivedAfter(s.ID, index) {
		return nil // that is no failure, so the next round tries again
	}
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
	return c.cluster.Propose(ctx, table.FreeSlots{Segment: s.ID, Slots: slots, Blocks: blocks, Revived: s.Revived})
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
		lost = append(lost, slot.Info{Segment: s.ID, Slot: n, Mask: slot.Full})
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

func (c *Collector) remember(id slot.SegmentID, h heldSlots) {
	if h.slots == "" {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held[h.view] == nil {
		c.held[h.view] = byHolders{}
	}
	c.held[h.view].merge(h.blocks)
	list := c.bySegment[id]
	if i := slices.IndexFunc(list, func(old heldSlots) bool { return old.view == h.view }); i >= 0 {
		list[i].slots = list[i].slots.Union(h.slots)
		list[i].blocks.merge(h.blocks)
	} else {
		c.bySegment[id] = append(list, h)
	}
}

// stopUnlessRevived takes slots that were dropped at index, and to which the live view has pointed since. A revival
// explains that for its whole segment. If the pointer is wrong after all, the next round finds it again.
func (c *Collector) stopUnlessRevived(live []slot.Info, index uint64) {
	i := slices.IndexFunc(live, func(info slot.Info) bool { return !c.cluster.RevivedAfter(info.Segment, index) })
	if i < 0 {
		return
	}
	reason := fmt.Sprintf("inode %d points to slot %v, which was dropped", live[i].Ino, live[i].Ref)
	c.log.Error("the pool frees no more space: dfs status names the next steps", "because", reason)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = reason
}
