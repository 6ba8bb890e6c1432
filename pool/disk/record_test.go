package disk_test

import (
	"syscall"
	"testing"

	"dfs/internal/base/errors"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

// records models ZFS: a rotten record cannot be read, and can only be changed whole.
type records struct {
	disk.File
	size   int64
	rotten map[int64]bool
}

func (f records) RecordBytes() int64 { return f.size }

func (f records) ReadAt(p []byte, off int64) error {
	for record := off / f.size; record*f.size < off+int64(len(p)); record++ {
		if f.rotten[record] {
			return syscall.EIO
		}
	}
	return f.File.ReadAt(p, off)
}

func (f records) change(off, n int64, do func() error) error {
	for _, edge := range []int64{off, off + n} {
		if edge%f.size != 0 && f.rotten[edge/f.size] {
			return syscall.EIO
		}
	}
	for record := off / f.size; record*f.size < off+n; record++ {
		delete(f.rotten, record)
	}
	return do()
}

func (f records) WriteAt(p []byte, off int64) error {
	return f.change(off, int64(len(p)), func() error { return f.File.WriteAt(p, off) })
}

func (f records) Punch(off, n int64) error {
	return f.change(off, n, func() error { return f.File.Punch(off, n) })
}

const recordSlots = 6

func onRecords(t *testing.T, m disk.Machine, size int64) (r *rig, rotten map[int64]bool) {
	rotten = map[int64]bool{}
	wrap := func(_ string, f disk.File) disk.File { return records{f, size, rotten} }
	r = newRig(t, &pooltest.Wrapped{Machine: m, Wrap: wrap}, "/d")
	for n := range recordSlots {
		r.ok(r.put(n, slot.Full, 1))
	}
	r.reopen()
	return r, rotten
}

func newMounts() simdisk.Mounts { return simdisk.Mounts{"/d": simdisk.New(simdisk.NewPower(nil))} }

func TestARottenRecordCostsOnlyItsSlots(t *testing.T) {
	for _, size := range []int64{128 << 10, 1 << 20} {
		for record := int64(0); record*size < (recordSlots+1)*disk.ImageBytes; record++ {
			r, rotten := onRecords(t, newMounts(), size)
			rotten[record] = true
			free := slot.SetOf(1)
			live := slot.Range(0, recordSlots).Minus(free)
			var unreadable []int
			for n := range live.All() {
				if r.read(n, slot.Full, 1) != nil {
					unreadable = append(unreadable, n)
				}
			}
			r.ok(r.Punch(t.Context(), segment.Whole(), free))
			for _, n := range unreadable {
				r.ok(r.put(n, slot.Full, 1))
			}
			r.ok(r.Status().Failure)
			r.reopen()
			r.holds(live)
			for n := range live.All() {
				r.ok(r.read(n, slot.Full, 1))
			}
		}
	}
}

// unreachable is a machine whose devices fail each probe.
type unreachable struct{ disk.Machine }

type unreachableDir struct{ disk.Dir }

func (m unreachable) Open(path string) (disk.Dir, error) {
	dir, err := m.Machine.Open(path)
	return unreachableDir{dir}, err
}

func (unreachableDir) Probe() error { return syscall.EIO }

func TestAnOutageDoesNotPassForRot(t *testing.T) {
	r, rotten := onRecords(t, unreachable{newMounts()}, 128<<10)
	rotten[3] = true // has the end of slot 0 and the start of slot 1
	r.fails(r.put(1, slot.Full, 1), errors.KindIO)
	clear(rotten)
	r.ok(r.read(0, slot.Full, 1))
}

func TestASlotThatRotsBeforeItsSyncIsNotAcknowledged(t *testing.T) {
	const size, unsynced = 1 << 20, recordSlots + 2 // that slot and the next lie in record 2
	r, rotten := onRecords(t, newMounts(), size)
	r.ok(r.write(unsynced, slot.Full, 1))
	rotten[2] = true
	r.ok(r.put(unsynced+1, slot.Full, 1))
	r.fails(r.Sync(t.Context(), segment.Whole(), slot.SetOf(unsynced)), errors.KindStale)
	r.ok(r.put(unsynced, slot.Full, 1))
	r.ok(r.read(unsynced, slot.Full, 1))
}
