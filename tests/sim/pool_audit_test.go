package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/retry"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// audit compares the disks with the newest committed table. So it finds a violation of a rule of package pool even if
// the other copies hide it from the readers.
type audit struct {
	p        *poolRun
	contents *contents

	mu       sync.Mutex
	table    *table.Table
	index    uint64
	discards map[table.CopyName]slot.Stamp // the greatest id of all orders so far, by their names without an id
}

func newAudit(p *poolRun) *audit {
	return &audit{p: p, contents: newContents(), table: &table.Table{}, discards: map[table.CopyName]slot.Stamp{}}
}

func (a *audit) run(ctx context.Context) {
	for retry.Sleep(ctx, 10*time.Millisecond) == nil {
		a.observe()
	}
}

// observe checks and returns the newest table. A replica that ends must be passed, because it may be the furthest.
func (a *audit) observe(replicas ...*raftstore.Node) *table.Table {
	for _, n := range a.p.w.everyNode() {
		if r := n.replica(); r != nil {
			replicas = append(replicas, r)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	old, oldIndex := a.table, a.index
	for _, r := range replicas {
		r.View(func(s *blockstore.State, applied uint64) {
			if applied > a.index {
				a.table, a.index = s.Pool().Clone(), applied
			}
		})
	}
	for _, order := range a.table.Discards {
		name := table.CopyName{Disk: order.Disk, Segment: order.Segment, Shard: order.Shard}
		if order.ID.Compare(a.discards[name]) > 0 {
			a.discards[name] = order.ID
		}
	}
	for _, s := range a.table.Segments {
		if s.Changed > oldIndex && a.p.w.ok() {
			before := cmp.Or(old.Segment(s.ID), &table.Segment{})
			a.checkSegment(before, s)
			a.checkRemovals(old, before, s)
			a.countConversions(before, s)
		}
	}
	return a.table
}

// checkSegment checks that each copy has synced all that the table counts on. It needs mu.
func (a *audit) checkSegment(old, s *table.Segment) {
	a.p.count(slotAdopted, s.Held().Minus(old.Held()).Count())
	a.p.count(slotFreed, s.Free.Intersect(old.Held()).Count())
	if (s.Held() != "" || s.Granted != "") && spareShards(s.Copies, ownDomain) < 1 {
		a.p.w.fail("rule 1: segment %v has data or grants, and no spare shard: %v", s.ID, describeCopies(s))
	}
	for _, c := range s.Copies {
		d, part := a.diskOf(c), slot.Part{Segment: s.ID, Shard: c.Shard}
		if c.Pending || d.isLost() {
			continue
		}
		if i := old.Find(c.Disk, c.Shard); i >= 0 && old.Copies[i].Pending {
			a.p.count(copyPulled, 1)
		}
		for n := range s.Held().Minus(c.Missing).All() {
			if !d.hasSynced(part, n) {
				a.p.w.fail("%s: index %d counts on slot %d of %v, which %v has not synced", ruleFor(c.Shard, 1), a.index, n,
					part, d)
				return
			}
		}
	}
}

// ruleFor names a rule that package pool has with one number both for whole copies and for parity.
func ruleFor(shard slot.Shard, number int) string {
	if shard == slot.Whole {
		return fmt.Sprint("rule ", number)
	}
	return fmt.Sprint("parity rule ", number)
}

// diskOf returns the disk of a copy that the table lists. It needs mu.
func (a *audit) diskOf(c table.Copy) *poolDisk {
	listed, _ := a.table.Disk(c.Disk)
	disks := a.p.allDisks()
	return disks[slices.IndexFunc(disks, func(d *poolDisk) bool { return d.path == listed.Path })]
}

// checkSnapshot checks that a snapshot points to no free slot. Free is final, so one check at the end is enough.
func (a *audit) checkSnapshot(snap *snapshot) {
	if snap.first == nil || snap.removing {
		return
	}
	t := a.observe()
	for _, info := range snap.first.slots() {
		if s := t.Segment(info.Segment); s == nil || s.Free.Has(info.Slot) {
			a.p.w.fail("rule 3: slot %v is free, but snapshot %s points to it", info.Ref, snap.Name)
			return
		} else if s.Dropped.Has(info.Slot) {
			a.p.count(slotKept, 1)
		}
	}
}

func (a *audit) find(d *poolDisk) (table.Disk, bool) {
	for _, listed := range a.observe().Disks {
		if listed.Path == d.path {
			return listed, true
		}
	}
	return table.Disk{}, false
}

func (a *audit) hasCopies(d *poolDisk) bool {
	listed, _ := a.find(d)
	return slices.ContainsFunc(a.observe().Segments, func(s *table.Segment) bool { return s.CopyOn(listed.ID) >= 0 })
}
