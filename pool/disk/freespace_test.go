package disk_test

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/pooltest"
)

// rationed is a file whose owner has a quota, which statfs does not show.
type rationed struct {
	disk.File
	take func(bytes int64) error
}

func (f rationed) Allocate(n int64) error { return f.take(n) }

func (f rationed) WriteAt(p []byte, off int64) error {
	if err := f.take(int64(len(p))); err != nil {
		return err
	}
	return f.File.WriteAt(p, off)
}

func (r *rig) watch(seconds int) {
	for range seconds {
		time.Sleep(time.Second)
		r.ok(r.Poll(r.t.Context()))
		r.Probe(r.t.Context())
	}
}

func TestADiskOffersOnlyWhatItsFileSystemAllows(t *testing.T) {
	for _, refusal := range []syscall.Errno{syscall.EDQUOT, syscall.ENOSPC} {
		synctest.Test(t, func(t *testing.T) {
			var r *rig
			quota := int64(32*disk.ImageBytes + 16<<10)
			take := func(bytes int64) error {
				if r != nil && int64(r.Status().UsedBytes)+bytes > quota {
					return refusal
				}
				return nil
			}
			wrap := func(_ string, f disk.File) disk.File { return rationed{f, take} }
			r = newRig(t, &pooltest.Wrapped{Machine: newMounts(), Wrap: wrap}, "/d")
			for n := range 32 {
				r.ok(r.put(n, slot.Full, 1))
			}
			r.fails(r.put(32, slot.Full, 1), errors.KindNoSpace)
			r.watch(60)
			if room := r.Room(); room.FreeBytes > 0 || room.Shortage == "" {
				t.Errorf("at the quota: %+v", room)
			}
			r.ok(r.Punch(t.Context(), segment.Whole(), slot.Range(0, 24)))
			r.watch(60)
			if room := r.Room(); room.FreeBytes < 23*disk.ImageBytes || room.FreeBytes > 24*disk.ImageBytes {
				t.Errorf("after 24 slots were freed: %+v", room)
			}
			quota = 1 << 40
			r.watch(60)
			if room := r.Room(); room.FreeBytes != r.Status().FreeBytes || room.Shortage != "" {
				t.Errorf("without the quota: %+v", room)
			}
		})
	}
}

// observed is a file that reports each write twice: before it takes space, and after.
type observed struct {
	disk.File
	report func()
}

func (f observed) WriteAt(p []byte, off int64) error {
	f.report()
	defer f.report()
	return f.File.WriteAt(p, off)
}

func TestAWriteUnderWayLeavesTheSizeAlone(t *testing.T) {
	for _, polls := range []bool{false, true} {
		report := func() {}
		wrap := func(_ string, f disk.File) disk.File { return observed{f, func() { report() }} }
		r := newRig(t, &pooltest.Wrapped{Machine: newMounts(), Wrap: wrap}, "/d")
		r.ok(r.Poll(t.Context()))
		first := r.Room()
		report = func() {
			if polls {
				r.ok(r.Poll(t.Context()))
			}
			if now := r.Room(); now.UsedBytes+now.FreeBytes != first.UsedBytes+first.FreeBytes {
				t.Errorf("with polls %v, the room went from %+v to %+v", polls, first, now)
			}
		}
		r.ok(r.write(0, slot.Full, 1))
		report()
		report = func() {}
	}
}

func TestARefusedWriteKeepsNoRoom(t *testing.T) {
	var refusal error
	wrap := func(_ string, f disk.File) disk.File { return rationed{f, func(int64) error { return refusal }} }
	r := newRig(t, &pooltest.Wrapped{Machine: newMounts(), Wrap: wrap}, "/d")
	r.ok(r.Poll(t.Context()))
	free := r.Status().FreeBytes
	refusal = syscall.ENOSPC
	r.fails(r.write(0, slot.Full, 1), errors.KindNoSpace)
	r.ok(r.Poll(t.Context()))
	if now := r.Status().FreeBytes; now != free {
		t.Errorf("%d bytes are free, and before the write %d were", now, free)
	}
}

// The layout is wrong in each way that a late table, or one from before a recovery, can be.
func TestRepunchHolesChangesNoByte(t *testing.T) {
	r := newRig(t, disk.OS{}, t.TempDir())
	for n := range 6 {
		r.ok(r.put(n, slot.Run(2, 5), 1))
	}
	r.ok(r.Punch(t.Context(), segment.Whole(), slot.SetOf(0)))
	r.Close()
	names, err := filepath.Glob(r.path + "/*.copy")
	r.ok(err)
	before, err := os.ReadFile(names[0])
	r.ok(err)
	const summaryBytes = 128 << 10
	before[summaryBytes+2*disk.ImageBytes+40]++                // slot 2 has a rotten mask
	before[summaryBytes+3*disk.ImageBytes+30*slot.BlockSize]++ // slot 3 has a byte outside its mask
	r.ok(os.WriteFile(names[0], before, 0o600))
	r.reopen()
	used := r.Room().UsedBytes

	layout := disk.Listing{Free: slot.SetOf(0, 1), Held: slot.SetOf(2, 3), Next: 4}
	r.ok(r.RepunchHoles(t.Context(), segment.Whole(), layout, func(int) {}))
	after, err := os.ReadFile(names[0])
	r.ok(err)
	if !bytes.Equal(before, after) {
		t.Error("the copy has changed")
	}
	if now := r.Room().UsedBytes; now > used-disk.ImageBytes {
		t.Errorf("%d of %d bytes are still used", now, used)
	}
}
