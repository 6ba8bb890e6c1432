package disk_test

import (
	"bytes"
	"context"
	"runtime"
	"testing"
	"testing/synctest"

	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

// runOf returns full slots of one version.
func runOf(version int, slots ...int) (heads []slot.Head, memory *pagemem.Mapping) {
	memory = pagemem.NewMappings(1).Get()
	for i, n := range slots {
		s := pooltest.Slot(ref(n), slot.Full, version)
		heads = append(heads, slot.Head{Info: s.Info, Sums: s.Sums})
		copy(memory.Bytes[i*disk.ImageBytes:], s.Buffer)
	}
	return heads, memory
}

func (r *rig) writeRun(version int, slots ...int) error {
	heads, memory := runOf(version, slots...)
	return r.WriteRun(r.t.Context(), heads, memory)
}

// readRun reports whether the disk has served the run, which must be of version 1.
func (r *rig) readRun(first int) bool {
	r.t.Helper()
	_, memory := runOf(0)
	defer runtime.KeepAlive(memory)
	heads, err := r.ReadRun(r.t.Context(), segment.Whole(), first, memory)
	r.ok(err)
	for i, head := range heads {
		want := pooltest.Slot(ref(first+i), slot.Full, 1)
		blocks := memory.Bytes[i*disk.ImageBytes+slot.BlockSize:][:slot.PieceBytes]
		if head != (slot.Head{Info: want.Info, Sums: want.Sums}) || !bytes.Equal(blocks, want.Buffer[slot.BlockSize:]) {
			r.t.Fatalf("slot %d has a wrong head or wrong bytes", first+i)
		}
	}
	return len(heads) == slot.PerRun
}

func TestRunsAndSingleSlotsSeeEachOther(t *testing.T) {
	onBoth(t, func(r *rig) {
		r.ok(r.write(8, slot.Full, 1))
		r.fails(r.read(5, slot.Full, 1), errors.KindNotExist) // the page cache now has the hole
		r.ok(r.writeRun(1, 4, 5, 6, 7))
		r.ok(r.read(5, slot.Full, 1))
		if !r.readRun(5) {
			r.t.Error("a run that ends in a dirty slot was not served")
		}
		r.ok(r.writeRun(1, 9, 11, 12, 13))
		r.ok(r.writeRun(1, 14, 15))
		all := slot.Range(4, 16).Minus(slot.SetOf(10))
		r.ok(r.Sync(r.t.Context(), segment.Whole(), all))
		r.reopen()
		r.holds(all)
		for n := range all.All() {
			r.ok(r.read(n, slot.Full, 1))
		}
	})
}

func TestARunWritesNoSlotTwice(t *testing.T) {
	onBoth(t, func(r *rig) {
		r.ok(r.write(2, slot.Full, 1))
		r.fails(r.writeRun(2, 2, 3, 4, 5), errors.KindExist)
		r.ok(r.writeRun(1, 0, 1, 2, 3))
		r.ok(r.Sync(r.t.Context(), segment.Whole(), slot.Range(0, 4)))
		r.fails(r.writeRun(2, 0, 1, 2, 3), errors.KindExist)
		r.ok(r.Punch(r.t.Context(), segment.Whole(), slot.SetOf(7)))
		r.fails(r.writeRun(1, 4, 5, 6, 7), errors.KindStale)
		r.fails(r.read(7, slot.Full, 1), errors.KindNotExist)
		if !r.readRun(0) {
			r.t.Error("the first run was not served")
		}
	})
}

func TestReadRunLeavesTheRestToRead(t *testing.T) {
	simulated(t, func(r *rig, _ *simdisk.Disk, m *meter) {
		r.ok(r.writeRun(1, 1, 2, 3, 4))
		r.ok(r.write(5, slot.Full, 1))
		r.ok(r.write(6, 0b11, 1))
		if m.reads.Store(0); !r.readRun(1) || m.reads.Load() != 1 {
			t.Errorf("a whole run was not served, or took %d reads", m.reads.Load())
		}
		for first, what := range map[int]string{0: "an absent slot", 1: "a second reader", 3: "a sparse slot"} {
			if r.readRun(first) {
				t.Errorf("a run with %s was served", what)
			}
		}
		if m.unreadable.Store(true); r.readRun(2) {
			t.Error("an unreadable run was served")
		}
	})
}

// stuckFile delays the write of a run until resume is closed.
type stuckFile struct {
	disk.File
	resume chan struct{}
}

func (f stuckFile) WriteAt(p []byte, off int64) error {
	if len(p) > disk.ImageBytes {
		<-f.resume
	}
	return f.File.WriteAt(p, off)
}

func TestARunOutlivesItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		wrap := func(_ string, f disk.File) disk.File { return stuckFile{f, resume} }
		mounts := simdisk.Mounts{"/d": simdisk.New(simdisk.NewPower(nil))}
		r := newRig(t, &pooltest.Wrapped{Machine: mounts, Wrap: wrap}, "/d")
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			heads, memory := runOf(1, 0, 1, 2, 3)
			if r.WriteRun(ctx, heads, memory) == nil {
				t.Error("a stuck write has succeeded")
			}
		}()
		synctest.Wait()
		cancel()
		synctest.Wait()
		for range 3 {
			runtime.GC() // would unmap the memory
		}
		close(resume)
		synctest.Wait()
		r.ok(r.read(3, slot.Full, 1))
	})
}
