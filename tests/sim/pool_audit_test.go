package sim

import (
	"bytes"
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/retry"
	pooldisk "dfs/internal/pool/disk"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
)

// audit compares the disks with the newest committed table. So it finds a violation of the rules 1 to 4 of package
// pool even if the other copies hide it from the readers.
type audit struct {
	p    *poolRun
	seed maphash.Seed

	mu       sync.Mutex
	table    *table.Table
	index    uint64
	heads    map[slot.Ref]uint64     // the hash of the first head that any disk got
	discards map[table.CopyName]bool // all orders so far, without their ids
}

func newAudit(p *poolRun) *audit {
	return &audit{p: p, seed: maphash.MakeSeed(), table: &table.Table{}, heads: map[slot.Ref]uint64{},
		discards: map[table.CopyName]bool{}}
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
		a.discards[table.CopyName{Disk: order.Disk, Segment: order.Segment}] = true
	}
	for _, s := range a.table.Segments {
		if s.Changed > oldIndex && a.p.w.ok() {
			a.checkSegment(cmp.Or(old.Segment(s.ID), &table.Segment{}), s)
		}
	}
	return a.table
}

// checkSegment checks that each copy has synced all that the table counts on. It needs mu.
func (a *audit) checkSegment(old, s *table.Segment) {
	a.p.count(slotAdopted, s.Held().Minus(old.Held()).Count())
	a.p.count(slotFreed, s.Free.Intersect(old.Held()).Count())
	if len(s.Copies) < table.CopiesMin && s.Held() != "" {
		a.p.w.fail("rule 1: segment %v has data and %d copies", s.ID, len(s.Copies))
	}
	disks := a.p.remainingDisks()
	for _, c := range s.Copies {
		listed, _ := a.table.Disk(c.Disk)
		at := slices.IndexFunc(disks, func(d *poolDisk) bool { return d.path == listed.Path })
		if c.Pending || at < 0 {
			continue
		}
		if i := old.CopyOn(c.Disk); i >= 0 && old.Copies[i].Pending {
			a.p.count(copyPulled, 1)
		}
		for n := range s.Held().Minus(c.Missing).All() {
			if !disks[at].HasSynced(s.ID.String(), slotOffset(n)) {
				a.p.w.fail("rule 1: index %d counts on slot %v/%d, which %v has not synced", a.index, s.ID, n, disks[at])
				return
			}
		}
	}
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

// written lists the slots that any disk has ever got.
func (a *audit) written() []slot.Ref {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(a.heads))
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

// The layout of a copy, as docs/internals/formats.md gives it.
const summaryBytes, headMagic = slot.PerSegment * 32, "dfsH"

func slotOffset(n int) int64 { return summaryBytes + int64(n)*pooldisk.ImageBytes }
func slotAt(off int64) int   { return int((off - summaryBytes) / pooldisk.ImageBytes) }

// segmentOf returns 0 for a file that is no copy.
func segmentOf(name string) slot.SegmentID {
	id, _ := strconv.ParseUint(name[:min(16, len(name))], 16, 64)
	return slot.SegmentID(id)
}

// auditedDir shows the audit what a node writes and deletes.
type auditedDir struct {
	pooldisk.Dir
	disk *poolDisk
}

func (d auditedDir) Open(name string, create bool) (pooldisk.File, error) {
	f, err := d.Dir.Open(name, create)
	if err != nil || segmentOf(name) == 0 {
		return f, err
	}
	return auditedCopy{f, d.disk, segmentOf(name)}, nil
}

func (d auditedDir) Remove(name string) error {
	if a, segment := d.disk.audit, segmentOf(name); segment != 0 && !d.disk.Off() {
		listed, _ := a.find(d.disk)
		a.mu.Lock()
		if !a.discards[table.CopyName{Disk: listed.ID, Segment: segment}] {
			a.p.w.fail("rule 4: %v deletes %s without a committed order", d.disk, name)
		}
		a.mu.Unlock()
	}
	return d.Dir.Remove(name)
}

type auditedCopy struct {
	pooldisk.File
	disk    *poolDisk
	segment slot.SegmentID
}

// WriteAt compares the heads of a slot, which have its owner and the checksums of its blocks.
func (c auditedCopy) WriteAt(p []byte, off int64) error {
	for at := 0; at < len(p); at += pooldisk.ImageBytes {
		a, n := c.disk.audit, slotAt(off+int64(at))
		if off+int64(at) != slotOffset(n) || !bytes.HasPrefix(p[at:], []byte(headMagic)) {
			break
		}
		ref, hash := slot.Ref{Segment: c.segment, Slot: n}, maphash.Bytes(a.seed, p[at:][:slot.BlockSize])
		a.mu.Lock()
		if a.heads[ref] = cmp.Or(a.heads[ref], hash); a.heads[ref] != hash {
			a.p.w.fail("rule 2: %v writes a second content to slot %v", c.disk, ref)
		}
		a.mu.Unlock()
	}
	return c.File.WriteAt(p, off)
}

func (c auditedCopy) Punch(off, n int64) error {
	a, first, last := c.disk.audit, slotAt(off), slotAt(off+n-1)
	if s := a.observe().Segment(c.segment); s != nil && slot.Range(first, last+1).Minus(s.Free) != "" {
		a.p.w.fail("rule 4: %v punches slots %d to %d of segment %v, which are not all free", c.disk, first, last, s.ID)
	}
	return c.File.Punch(off, n)
}
