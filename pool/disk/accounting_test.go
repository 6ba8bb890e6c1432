package disk_test

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/simdisk"
)

// These tests check the assumptions about the file system that the package comment lists.

var fileSystems = map[string]simdisk.Accounting{
	"ext4":           {},
	"ZFS":            simdisk.ZFS,
	"ZFS with lz4":   simdisk.CompressingZFS,
	"ZFS, slow":      {Lag: time.Minute, RecordBytes: 1 << 20},
	"btrfs with 16K": simdisk.BtrfsLargePages,
}

const smallFiles = 40

// The blocks of a file of 100 KB, and of one with holes.
var smallMask, scatteredMask = slot.Run(0, 25), slot.Mask(0x0303_0303_0303_0303)

// fsRig is a rig on one of fileSystems.
type fsRig struct {
	*rig
	simdisk.Accounting
	sim *simdisk.Disk
}

func onEachFileSystem(t *testing.T, test func(fsRig)) {
	for name, accounting := range fileSystems {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mounts := newMounts()
				mounts["/d"].SetAccounting(accounting)
				r := fsRig{newRig(t, mounts, "/d"), accounting, mounts["/d"]}
				r.awaitCommit()
				test(r)
			})
		})
	}
}

func (r fsRig) awaitCommit() { r.watch(int(r.Lag.Seconds())*9/8 + 2) }

func (r fsRig) putFiles(mask slot.Mask) {
	for n := range smallFiles {
		r.ok(r.put(n, mask, 1))
	}
}

func (r fsRig) size() uint64 {
	room := r.Room()
	return room.UsedBytes + room.FreeBytes
}

// checkRoom compares the disk's figures with those of a disk that is opened now.
func (r fsRig) checkRoom(when string) {
	r.t.Helper()
	r.awaitCommit()
	fresh, err := disk.Open(r.t.Context(), r.machine, r.path, "")
	r.ok(err)
	defer fresh.Close()
	if got, want := r.Room(), fresh.Room(); got != want {
		r.t.Errorf("%s, the room is %+v, want %+v", when, got, want)
	}
}

func TestRoomFollowsTheFileSystemsCommit(t *testing.T) {
	onEachFileSystem(t, func(r fsRig) {
		r.putFiles(smallMask)
		r.checkRoom("after the writes")
		r.ok(r.Punch(r.t.Context(), segment.Whole(), slot.Range(0, smallFiles/2)))
		r.checkRoom("after a punch")
		r.ok(r.put(smallFiles, slot.Full, 1))
		r.reopen()
		r.holds(slot.Range(smallFiles/2, smallFiles+1))
		r.checkRoom("after a quick restart")
		r.ok(r.Discard(r.t.Context(), segment.Whole(), firstID))
		r.checkRoom("after a discard")
	})
}

func TestWritesLeaveTheSizeAloneBeforeTheirCommit(t *testing.T) {
	onEachFileSystem(t, func(r fsRig) {
		want := r.size()
		for n := range smallFiles {
			r.ok(r.put(n, smallMask, 1))
			if got := r.size(); got != want {
				r.t.Fatalf("after slot %d the size is %d, want %d", n, got, want)
			}
			r.watch(n % 2)
		}
	})
}

func TestPunchesOfNeighboursFreeTheRecordBetweenThem(t *testing.T) {
	onEachFileSystem(t, func(r fsRig) {
		r.putFiles(slot.Full)
		for n := range smallFiles {
			r.ok(r.Punch(r.t.Context(), segment.Whole(), slot.Range(0, n+1)))
		}
		r.awaitCommit()
		if used := r.Room().UsedBytes; used > 2*uint64(max(r.RecordBytes, slot.BlockSize)) {
			r.t.Errorf("%d bytes are used without a slot", used)
		}
	})
}

// scrub returns the bytes that RepunchHoles writes, and whether it has passed over the slots.
func (r fsRig) scrub(listing disk.Listing) (written int64, passed bool) {
	r.awaitCommit()
	before := r.sim.WrittenBytes()
	r.ok(r.RepunchHoles(r.t.Context(), segment.Whole(), listing, func(int) { passed = true }))
	return r.sim.WrittenBytes() - before, passed
}

// fillHoles does what a copy without --sparse does.
func (r fsRig) fillHoles() {
	r.shard(slot.Whole).tamper(func(f disk.File) error {
		size, err := f.Size()
		r.ok(err)
		all := make([]byte, size)
		r.ok(f.ReadAt(all, 0))
		return f.WriteAt(all, 0)
	})
}

func TestAScrubWritesOnlyAfterHolesWereFilled(t *testing.T) {
	for _, mask := range []slot.Mask{smallMask, scatteredMask} {
		onEachFileSystem(t, func(r fsRig) {
			listing := disk.Listing{Held: slot.Range(0, smallFiles), Next: smallFiles}
			staysQuiet := func(when string) {
				if written, passed := r.scrub(listing); written > 0 || passed {
					r.t.Errorf("%s, a scrub of the mask %x passes over the copy, and writes %d bytes", when, mask, written)
				}
			}
			r.putFiles(mask)
			staysQuiet("after the writes")
			for n := 10; n < 30; n++ {
				listing.Free = listing.Free.Union(slot.SetOf(n))
				r.ok(r.Punch(r.t.Context(), segment.Whole(), listing.Free))
			}
			listing.Held = listing.Held.Minus(listing.Free)
			staysQuiet("after the punches")

			sparse := r.Room().UsedBytes
			r.fillHoles()
			r.scrub(listing)
			staysQuiet("after the holes were punched again")
			if used := r.Room().UsedBytes; used > sparse+sparse/20 {
				r.t.Errorf("the mask %x takes %d bytes, and before its holes were filled %d", mask, used, sparse)
			}
			for n := range listing.Held.All() {
				r.ok(r.read(n, mask, 1))
			}
		})
	}
}
