package disk_test

import (
	"bytes"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/pagemem"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

// staleBytes stands for what a run's memory holds from earlier slots.
var staleBytes = bytes.Repeat([]byte{0xee}, slot.BlockSize)

// sparseRun returns the first run of slots, each with these blocks.
func sparseRun(mask slot.Mask) (heads []slot.Head, memory *pagemem.Mapping) {
	memory = pagemem.NewMappings(1).Get()
	for n := range slot.PerRun {
		s := pooltest.Slot(ref(n), mask, 1)
		for _, absent := range (^mask).All() {
			copy(s.Row(absent), staleBytes)
		}
		heads = append(heads, slot.Head{Info: s.Info, Sums: s.Sums})
		copy(memory.Bytes[n*disk.ImageBytes:], s.Buffer)
	}
	return heads, memory
}

// countedFile counts the writes, and acts as another kind of file system.
type countedFile struct {
	disk.File
	t            *testing.T
	writes       *int
	recordBytes  int64
	wholeExtents bool
}

func (f countedFile) RecordBytes() int64      { return f.recordBytes }
func (f countedFile) FreesWholeExtents() bool { return f.wholeExtents }

func (f countedFile) WriteAt(p []byte, off int64) error {
	*f.writes++
	if bytes.Contains(p, staleBytes) {
		f.t.Error("bytes of an earlier slot are written")
	}
	return f.File.WriteAt(p, off)
}

func TestMostlyFullSlotsShareOneWriteAndKeepTheirHoles(t *testing.T) {
	photo := slot.Run(0, 50)
	for name, c := range map[string]struct {
		mask   slot.Mask
		file   countedFile
		writes int
	}{
		"200 KiB":    {mask: photo, writes: 1},
		"128 KiB":    {mask: slot.Run(0, 32), writes: slot.PerRun},
		"many holes": {mask: photo &^ (1 << 7), writes: 2 * slot.PerRun},
		"btrfs":      {mask: photo, file: countedFile{wholeExtents: true}, writes: slot.PerRun},
		"ZFS":        {mask: photo, file: countedFile{recordBytes: 128 << 10}, writes: slot.PerRun},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var writes int
				wrap := func(_ string, f disk.File) disk.File {
					return countedFile{f, t, &writes, c.file.recordBytes, c.file.wholeExtents}
				}
				mounts := simdisk.Mounts{"/d": simdisk.New(simdisk.NewPower(nil))}
				r := newRig(t, &pooltest.Wrapped{Machine: mounts, Wrap: wrap}, "/d")
				heads, memory := sparseRun(c.mask)
				writes = 0

				r.ok(r.WriteRun(t.Context(), heads, memory))
				stored := uint64(slot.PerRun * (1 + c.mask.Count()) * slot.BlockSize)
				if used := r.Room().UsedBytes; writes != c.writes || used != stored {
					t.Errorf("%d writes take %d bytes, want %d and %d", writes, used, c.writes, stored)
				}
			})
		})
	}
}

func TestABridgedRunReadsBack(t *testing.T) {
	onBoth(t, func(r *rig) {
		for _, mask := range []slot.Mask{slot.Run(0, 50), slot.Run(14, 64)} {
			r.ok(r.Discard(r.t.Context(), segment.Whole(), slot.Stamp{Index: 1 << 30, Timeline: 1 << 30}))
			r.ok(r.Create(r.t.Context(), segment.Whole(), slot.Stamp{Index: 1}))
			heads, memory := sparseRun(mask)
			r.ok(r.WriteRun(r.t.Context(), heads, memory))
			r.ok(r.Sync(r.t.Context(), segment.Whole(), slot.Range(0, slot.PerRun)))
			r.reopen()
			for n := range slot.PerRun {
				r.ok(r.read(n, mask, 1))
			}
		}
	})
}

// A simulated sync takes 10 ms.
func TestOverlappingPutsLeaveTheDiskHalfOfItsTime(t *testing.T) {
	simulated(t, func(r *rig, d *simdisk.Disk, m *meter) {
		const puts, every = 50, 4 * time.Millisecond
		var replies sync.WaitGroup
		for n := range puts {
			r.ok(r.write(n, 1, 1))
			replies.Go(func() {
				if err := r.Sync(r.t.Context(), segment.Whole(), slot.SetOf(n)); err != nil {
					r.t.Error(err)
				}
			})
			time.Sleep(every)
		}
		replies.Wait()
		if syncs := m.syncs.Load(); syncs > 12 {
			r.t.Errorf("%d syncs in %v", syncs, puts*every)
		}
		r.crash(d, simdisk.Everything)
		r.holds(slot.Range(0, puts))
	})
}

func TestALonePutIsSyncedAtOnce(t *testing.T) {
	simulated(t, func(r *rig, _ *simdisk.Disk, _ *meter) {
		start := time.Now()
		for n := range 3 {
			r.ok(r.put(n, 1, 1))
		}
		if took := time.Since(start); took != 30*time.Millisecond {
			r.t.Errorf("three Puts took %v", took)
		}
	})
}
