package storage_test

import (
	"bytes"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
)

func TestOnlyFreeSlotsArePunchedAndRefused(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		s := r.fill(a, b)
		b.Close()
		var events table.Events
		events.Drop(ref(s, 0), 2)
		r.ok(r.Record(events))
		r.free(ref(s, 1))
		r.start(b)
		for _, n := range []*node{a, b} {
			r.fails(r.put(n, ref(s, 1)), errors.KindStale, "free")
			r.fails(r.read(n, ref(s, 1)), errors.KindStale, "free")
			r.fails(r.put(n, ref(s, 3)), errors.KindInvalid, "never granted")
			r.fails(r.put(n, ref(s+1, 0)), errors.KindNotExist, "no working copy")
			if r.lacks(n, s); n.disk.CountBlock(block(ref(s, 1))) != 0 {
				r.Error("the free slot is still on the disk")
			}
		}
	})
}

func TestAReadStartsARepair(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		s := r.fill(a, b)
		a.Damaged(a.id, s.Whole(), 0) // a false claim
		a.disk.RotBlock(block(ref(s, 1)))
		r.fails(r.read(a, ref(s, 1)), errors.KindCorrupt, "damaged")
		r.lacks(a, s)
		if got := r.reports(a, poolpb.Health_HEALTH_OK, ""); got.RepairedSlots != 1 || got.Backlog != 0 {
			r.Error(got)
		}
	})
}

func TestAnUnreachableSlotDoesNotBlockAPull(t *testing.T) {
	run(t, func(r rig) {
		a, b, c := r.node("a"), r.node("b"), r.node("c")
		s := r.fill(a, b)
		b.Close()
		a.disk.RotBlock(block(ref(s, 1)))
		r.ok(r.Change(table.AddCopy{Segment: s, Disk: c.id}))
		r.lacks(c, s, 1)
		r.lacks(a, s, 1)
		r.start(b)
		time.Sleep(time.Minute)
		r.lacks(c, s)
		r.lacks(a, s)
	})
}

func TestARolledBackDiskCatchesUp(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		s := r.grant(2, a, b)
		r.adopt(ref(s, 0), a, b)
		old := r.clone(a.disk)
		r.adopt(ref(s, 1), a, b)
		r.free(ref(s, 0))
		later := r.fill(a, b)
		a.Close()
		b.Close()
		a.mounts["/d"] = old
		r.start(a)
		r.lacks(a, s, 1)
		r.lacks(a, later, 0, 1, 2)
		r.start(b)
		time.Sleep(time.Minute)
		r.lacks(a, s)
		if r.lacks(a, later); old.CountBlock(block(ref(s, 0))) != 0 {
			r.Error("the free slot is back")
		}
	})
}

// unlist moves a's copy to c, and ends the order to discard it before a has heard of that.
func (r rig) unlist(a, c *node, s slot.SegmentID) table.CopyName {
	name := table.CopyName{Disk: a.id, Segment: s, ID: r.copyOn(a, s).ID}
	a.Close()
	r.ok(r.Change(table.AddCopy{Segment: s, Disk: c.id}))
	r.lacks(c, s)
	r.ok(r.Change(table.RemoveCopy(name), table.EndDiscard(name)))
	r.start(a)
	return name
}

func TestAnUnlistedCopyStaysUntilTheLeaderDecides(t *testing.T) {
	run(t, func(r rig) {
		a, b, c := r.node("a"), r.node("b"), r.node("c")
		s := r.fill(a, b)
		name := r.unlist(a, c, s)
		time.Sleep(10 * time.Minute)
		if unlisted := r.LastReport("a").Strays; len(unlisted) != 1 || slot.Set(unlisted[0].Slots) != slot.Range(0, 3) {
			r.Fatal(unlisted)
		}
		r.ok(r.read(a, ref(s, 0)))
		r.ok(r.Change(table.DiscardUnlisted(name)))
		used := r.reports(a, poolpb.Health_HEALTH_OK, "").UsedBytes
		if now, _ := r.Table(); used != 0 || len(now.Discards)+len(r.LastReport("a").Strays) != 0 {
			r.Errorf("%d bytes and the orders %v are left", used, now.Discards)
		}
	})
}

func TestANewCopyReusesAnUnlistedCopyDespiteALateOrder(t *testing.T) {
	run(t, func(r rig) {
		a, b, c := r.node("a"), r.node("b"), r.node("c")
		s := r.fill(a, b)
		name := r.unlist(a, c, s)
		a.disk.RotBlock(block(ref(s, 2)))
		r.ok(r.Change(table.AddCopy{Segment: s, Disk: a.id}))
		r.EditReplies(func(reply *poolpb.ReportResponse) {
			reply.Discards = []*poolpb.CopyName{{Disk: uint64(a.id), Segment: uint64(s),
				Id: &poolpb.Stamp{Index: name.ID.Index}}}
		})
		if r.lacks(a, s); a.Reports()[0].PulledBytes != 2*slot.BlockSize {
			r.Errorf("want one slot pulled: %v", a.Reports())
		}
	})
}

func TestAnIdleNodeTouchesNoDisk(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		r.free(ref(r.fill(a, b), 0))
		settle()
		before := a.disk.Accesses()
		r.Silent.Store(true)
		time.Sleep(time.Minute)
		r.Silent.Store(false)
		r.fill(b, r.node("c"))
		if time.Sleep(65 * time.Minute); a.disk.Accesses() != before {
			r.Errorf("%d accesses", a.disk.Accesses()-before)
		}
	})
}

func TestScrubNow(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		s := r.fill(a, b)
		a.disk.RotBlock(block(ref(s, 0)))
		a.disk.RotBlock(block(ref(s, 1)))
		b.disk.RotBlock(block(ref(s, 1)))
		reply, err := a.Scrub(r.Context(), nil)
		r.ok(err)
		if d := reply.Disks[0]; d.CheckedBytes != 2*slot.BlockSize || d.DamagedSlots != 2 || d.RepairedSlots != 1 {
			r.Error(d)
		}
		r.lacks(a, s, 1)
	})
}

// slowFile takes a second for each read.
type slowFile struct {
	disk.File
	begin func() // is called before each read
}

func (f slowFile) ReadAt(p []byte, off int64) error {
	f.begin()
	time.Sleep(time.Second)
	return f.File.ReadAt(p, off)
}

func TestThePeriodicScrubKeepsItsPosition(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		first, second := ref(r.fill(a, b), 0), ref(r.fill(a, b), 2)
		intact := func(ref slot.Ref) bool { return a.disk.CountBlock(block(ref)) == 1 }
		restartAfter := func(days time.Duration, damaged ...slot.Ref) {
			a.Close()
			b.Close()
			time.Sleep(days * 24 * time.Hour)
			for _, ref := range damaged {
				a.disk.RotBlock(block(ref))
			}
			r.start(b)
			r.start(a)
		}
		var readsSecond atomic.Bool
		a.options.Machine = &pooltest.Wrapped{Machine: a.mounts, Wrap: func(name string, f disk.File) disk.File {
			return slowFile{f, func() { readsSecond.Store(strings.HasPrefix(name, second.Segment.String())) }}
		}}
		// The pass begins without damage, because a node that starts also verifies the slots that it has reported.
		restartAfter(24)
		readsSecond.Store(false)
		for end := time.Now().Add(5 * time.Minute); !readsSecond.Load(); time.Sleep(300 * time.Millisecond) {
			if time.Now().After(end) {
				r.Fatal("no scrub has begun")
			}
		}
		restartAfter(1, first, second)
		if time.Sleep(5 * time.Minute); intact(first) || !intact(second) || a.Reports()[0].ScrubbedUnix == 0 {
			r.Fatalf("the pass did not go on with the second copy: %v", a.Reports())
		}
		restartAfter(24, first, second)
		if time.Sleep(5 * time.Minute); !intact(first) || !intact(second) {
			r.Fatal("the next pass has left damage")
		}
	})
}

// A full segment has 1 GiB, so the pool's limit of 128 TiB takes at most 160 MiB, even on one node.
func TestMemoryForEachCopy(t *testing.T) {
	run(t, func(r rig) {
		const segments, bytesMax = 4096, 1280
		a, log := r.node("a"), r.Cluster.Log.(*memoryLog)
		a.Close()
		opened, err := disk.Open(r.Context(), a.mounts, "/d", "")
		r.ok(err)
		free, dropped := slot.SetFrom(bytes.Repeat([]byte{1}, 512)), slot.SetFrom(bytes.Repeat([]byte{2}, 512))
		copies := []table.Copy{{Disk: a.id, ID: slot.Stamp{Index: 1}}, {Disk: 1}, {Disk: 2}}
		for id := range slot.SegmentID(segments) {
			r.ok(opened.Create(r.Context(), (id + 1).Whole(), copies[0].ID))
			log.table.Segments = append(log.table.Segments, &table.Segment{ID: id + 1, Changed: 1,
				Slots: slot.PerSegment, Next: slot.PerSegment, Free: free, Dropped: dropped, Copies: copies})
		}
		opened.Close()
		heap := func() int {
			var stats runtime.MemStats
			runtime.GC()
			runtime.GC()
			runtime.ReadMemStats(&stats)
			return int(stats.HeapAlloc)
		}
		before := heap()
		r.PageSize = 1024
		a.disk.ErrorsIn(1, 1) // a failed disk is not checked, so the simulated files stay empty
		r.start(a)
		r.fails(r.read(a, ref(segments, 0)), errors.KindStale, "free")
		each := (heap() - before) / segments
		if r.Logf("%d bytes for each copy", each); each > bytesMax {
			r.Fail()
		}
	})
}
