package disk_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

const segment = slot.SegmentID(7)

var firstID = slot.Stamp{Index: 10}

type rig struct {
	*disk.Disk
	t       *testing.T
	machine disk.Machine
	path    string
}

func newRig(t *testing.T, m disk.Machine, path string) *rig {
	r := &rig{t: t, machine: m, path: path}
	r.reopen()
	t.Cleanup(func() { r.Close() })
	r.ok(r.CheckUsable(t.Context()))
	r.ok(r.Format(t.Context(), "cluster"))
	r.ok(r.Create(t.Context(), segment.Whole(), firstID))
	return r
}

// meter counts what reaches a simulated disk. A sync takes 10 ms.
type meter struct {
	written, dirty, dirtyMax, flushes, syncs, reads atomic.Int64
	unreadable                                      atomic.Bool
}

type meteredFile struct {
	disk.File
	*meter
}

func (f meteredFile) WriteAt(p []byte, off int64) error {
	f.written.Add(int64(max(len(p), slot.BlockSize)))
	f.dirtyMax.Store(max(f.dirtyMax.Load(), f.dirty.Add(int64(len(p)))))
	return f.File.WriteAt(p, off)
}

func (f meteredFile) ReadAt(p []byte, off int64) error {
	if f.reads.Add(1); f.unreadable.Load() {
		return syscall.EIO
	}
	return f.File.ReadAt(p, off)
}

func (f meteredFile) WriteBehind() error {
	f.dirty.Store(0)
	f.flushes.Add(1)
	return nil
}

func (f meteredFile) Sync() error {
	f.dirty.Store(0)
	f.syncs.Add(1)
	defer time.Sleep(10 * time.Millisecond)
	return f.File.Sync()
}

func simulated(t *testing.T, test func(*rig, *simdisk.Disk, *meter)) {
	synctest.Test(t, func(t *testing.T) {
		d, m := simdisk.New(simdisk.NewPower(nil)), &meter{}
		wrap := func(_ string, f disk.File) disk.File { return meteredFile{f, m} }
		r := newRig(t, &pooltest.Wrapped{Machine: simdisk.Mounts{"/d": d}, Wrap: wrap}, "/d")
		m.syncs.Store(0)
		test(r, d, m)
	})
}

func onBoth(t *testing.T, test func(*rig)) {
	t.Run("real", func(t *testing.T) { test(newRig(t, disk.OS{}, t.TempDir())) })
	t.Run("simulated", func(t *testing.T) { simulated(t, func(r *rig, _ *simdisk.Disk, _ *meter) { test(r) }) })
}

func (r *rig) ok(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) fails(err error, kind errors.Kind) {
	if r.t.Helper(); !errors.Is(err, kind) {
		r.t.Fatalf("got %v, want %v", err, errors.Of(kind))
	}
}

func (r *rig) reopen() {
	if r.Disk != nil {
		r.Close()
	}
	opened, err := disk.Open(r.t.Context(), r.machine, r.path, "")
	r.ok(err)
	r.Disk = opened
}

func (r *rig) crash(d *simdisk.Disk, loss simdisk.Loss) {
	d.Cut()
	r.Close()
	d.Lose(loss)
	d.Restore()
	r.reopen()
}

func ref(n int) slot.Ref { return slot.Ref{Segment: segment, Slot: n} }

func (r *rig) write(n int, mask slot.Mask, version int) error {
	s := pooltest.Slot(ref(n), mask, version)
	return r.Write(r.t.Context(), slot.Head{Info: s.Info, Sums: s.Sums}, s.Buffer)
}

func (r *rig) put(n int, mask slot.Mask, version int) error {
	if err := r.write(n, mask, version); err != nil {
		return err
	}
	return r.Sync(r.t.Context(), segment.Whole(), slot.SetOf(n))
}

func (r *rig) read(n int, mask slot.Mask, version int) error {
	got, want := pooltest.Slot(ref(n), 0, 0), pooltest.Slot(ref(n), mask, version)
	_, err := r.Read(r.t.Context(), ref(n), mask, got.Buffer, disk.Cancelable)
	for _, block := range mask.All() {
		if err == nil && !bytes.Equal(got.Row(block), want.Row(block)) {
			r.t.Fatalf("block %d of slot %d has wrong bytes", block, n)
		}
	}
	return err
}

func (r *rig) holds(want slot.Set) {
	r.t.Helper()
	list, err := r.Summary(r.t.Context(), segment.Whole())
	r.ok(err)
	for _, info := range list {
		if !want.Has(info.Slot) || info.Piece != uint64(info.Slot) {
			r.t.Fatalf("the summary has %v", info)
		}
	}
	if len(list) != want.Count() {
		r.t.Fatalf("the summary has %d slots, want %d", len(list), want.Count())
	}
}

func TestASlotIsWrittenOnce(t *testing.T) {
	onBoth(t, func(r *rig) {
		const sparse = 1<<63 | 0b1011
		r.ok(r.write(3, sparse, 1))
		for range 2 {
			r.fails(r.put(3, sparse, 2), errors.KindExist)
			r.fails(r.put(3, 1, 1), errors.KindExist)
			r.ok(r.put(3, sparse, 1))
			r.ok(r.read(3, sparse, 1))
			r.ok(r.read(3, 1<<63, 1))
			r.fails(r.read(2, 1, 1), errors.KindNotExist)
			r.fails(r.read(4, 1, 1), errors.KindNotExist)
			r.holds(slot.SetOf(3))
			r.reopen()
		}
		if used := r.Status().UsedBytes; used > 8*slot.BlockSize {
			r.t.Errorf("four blocks take %d bytes", used)
		}
	})
}

func TestAPunchedSlotStaysEmpty(t *testing.T) {
	onBoth(t, func(r *rig) {
		r.ok(r.put(0, slot.Full, 1))
		r.ok(r.put(1, 1, 1))
		r.ok(r.write(2, slot.Full, 1))
		everyOther := slot.SetFrom(bytes.Repeat([]byte{0x55}, 40))
		r.ok(r.Punch(r.t.Context(), segment.Whole(), everyOther))
		r.fails(r.Sync(r.t.Context(), segment.Whole(), slot.SetOf(2)), errors.KindStale)
		for range 2 {
			r.fails(r.put(0, slot.Full, 1), errors.KindStale)
			r.fails(r.put(318, 1, 1), errors.KindStale)
			r.ok(r.read(1, 1, 1))
			r.holds(slot.SetOf(1))
			if used := r.Status().UsedBytes; used > 8*slot.BlockSize {
				r.t.Errorf("one block takes %d bytes", used)
			}
			r.reopen()
		}
		r.ok(r.Punch(r.t.Context(), segment.Whole(), "")) // the table after a recovery
		r.ok(r.put(0, slot.Full, 1))
	})
}

func TestALateOrderSparesANewerCopy(t *testing.T) {
	onBoth(t, func(r *rig) {
		ctx, newer := r.t.Context(), slot.Stamp{Timeline: 1, Index: 2}
		r.ok(r.put(0, 1, 1))
		r.ok(r.Create(ctx, segment.Whole(), newer))
		r.ok(r.Create(ctx, segment.Whole(), firstID))
		r.reopen()
		r.ok(r.Discard(ctx, segment.Whole(), firstID))
		r.ok(r.read(0, 1, 1))
		r.ok(r.Discard(ctx, segment.Whole(), newer))
		r.fails(r.put(1, 1, 1), errors.KindNotExist)
		if r.reopen(); len(r.Copies()) != 0 {
			r.t.Error("the copy is still there")
		}
	})
}

func TestATruncatedCopyLacksItsLastSlots(t *testing.T) {
	r := newRig(t, disk.OS{}, t.TempDir())
	for n := range 3 {
		r.ok(r.put(n, slot.Full, 1))
	}
	r.Close()
	names, _ := filepath.Glob(r.path + "/*.copy")
	r.ok(os.Truncate(names[0], 2*disk.ImageBytes))
	r.reopen()
	r.fails(r.read(1, slot.Full, 1), errors.KindCorrupt)
	r.ok(r.put(3, 1, 1))
	r.reopen()
	r.holds(slot.SetOf(0, 3))
}

func TestATornSlotIsReplaced(t *testing.T) {
	simulated(t, func(r *rig, d *simdisk.Disk, _ *meter) {
		r.ok(r.put(0, 3, 1))
		r.ok(r.write(1, 3, 1))
		d.RotBlock(pooltest.Slot(ref(1), 3, 1).Row(1))
		r.crash(d, simdisk.Nothing)
		r.holds(slot.SetOf(0))
		r.fails(r.read(1, 3, 1), errors.KindCorrupt)
		r.fails(r.put(0, 3, 2), errors.KindExist)
		r.ok(r.put(1, 3, 2))
		r.ok(r.read(1, 3, 2))
	})
}

func TestAFailedSyncIsNeverRetried(t *testing.T) {
	simulated(t, func(r *rig, d *simdisk.Disk, _ *meter) {
		r.ok(r.put(0, 1, 1))
		r.ok(r.write(1, 1, 1))
		d.ErrorsIn(1, 1)
		for range 2 {
			r.fails(r.Sync(r.t.Context(), segment.Whole(), slot.SetOf(1)), errors.KindIO)
		}
		r.ok(r.read(0, 1, 1))
		r.crash(d, simdisk.Everything)
		r.fails(r.Sync(r.t.Context(), segment.Whole(), slot.SetOf(1)), errors.KindStale)
	})
}

func TestOnlyManyReadErrorsFailADisk(t *testing.T) {
	simulated(t, func(r *rig, _ *simdisk.Disk, m *meter) {
		r.ok(r.put(0, 1, 1))
		m.unreadable.Store(true)
		for range 100 {
			r.ok(r.Status().Failure)
			r.fails(r.read(0, 1, 1), errors.KindCorrupt)
		}
		r.fails(r.Status().Failure, errors.KindIO)
	})
}

func TestConcurrentPutsShareSyncs(t *testing.T) {
	simulated(t, func(r *rig, d *simdisk.Disk, m *meter) {
		var wg sync.WaitGroup
		for n := range 20 {
			wg.Go(func() { r.ok(r.put(n, 1, 1)) })
		}
		if wg.Wait(); m.syncs.Load() > 2 {
			r.t.Errorf("%d syncs", m.syncs.Load())
		}
		r.crash(d, simdisk.Everything)
		r.holds(slot.Range(0, 20))
	})
}

func TestBulkWritesSuitAHardDisk(t *testing.T) {
	simulated(t, func(r *rig, _ *simdisk.Disk, m *meter) {
		const slots = 64
		for n := range slots {
			if r.ok(r.write(n, slot.Full, 1)); n%32 == 31 {
				r.ok(r.Sync(r.t.Context(), segment.Whole(), slot.Range(0, n+1)))
			}
		}
		r.reopen()
		ratio, requests := float64(m.written.Load())/(slots*slot.PieceBytes), m.flushes.Load()+m.syncs.Load()
		if ratio > 1.02 || requests > 18 || m.dirtyMax.Load() > 5*disk.ImageBytes {
			r.t.Errorf("%.3f bytes for each byte, %d requests, %d dirty bytes", ratio, requests, m.dirtyMax.Load())
		}
		m.reads.Store(0)
		if r.holds(slot.Range(0, slots)); m.reads.Load() > 2 {
			r.t.Errorf("the summary took %d reads", m.reads.Load())
		}
	})
}

// The summary calls a slot punched only after the hole is durable. Otherwise a crash would leak the slot's space.
func TestAPunchIsDurable(t *testing.T) {
	simulated(t, func(r *rig, d *simdisk.Disk, _ *meter) {
		r.ok(r.put(0, 1, 1))
		r.ok(r.Punch(r.t.Context(), segment.Whole(), slot.SetOf(0)))
		r.crash(d, simdisk.Everything)
		r.fails(r.read(0, 1, 1), errors.KindNotExist)
	})
}

func TestACrashLeavesAWholeLabelOrNone(t *testing.T) {
	for seed := range 120 {
		d := simdisk.New(simdisk.NewPower(rand.New(rand.NewPCG(uint64(seed), 0))))
		r := &rig{t: t, machine: simdisk.Mounts{"/d": d}, path: "/d"}
		r.reopen()
		d.FailIn(seed % 6)
		err := r.Format(t.Context(), "cluster")
		r.crash(d, simdisk.Torn)
		r.ok(r.CheckUsable(t.Context()))
		if r.Close(); err == nil && r.Label().Cluster != "cluster" {
			t.Fatalf("seed %d: the label is lost", seed)
		}
	}
}
