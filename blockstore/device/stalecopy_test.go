package device

import (
	"testing"

	"dfs/blockstore/device/internal/window"
)

// withZeroedSector returns a device whose block 0 of vdisk 5 was all ones, until its second sector turned to zeros.
func withZeroedSector(t *testing.T) *Device {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	d.EndRedo()
	mustApply(t, d, whole(5, 0, 1, 1))
	mustCheckpoint(t, d, "")
	vol.files[fileName(window.Small, 0, "data")].put(sector, make([]byte, sector))
	return d
}

func mustBeDamaged(t *testing.T, d *Device) BadBlock {
	t.Helper()
	_, bad := mustRead(t, d, 5, 0, 1)
	if len(bad) != 1 {
		t.Fatalf("damaged blocks: %+v, want one", bad)
	}
	return bad[0]
}

// offerStale offers a copy that lacks the zero at byte 600. The block may stay damaged, but must not lose that write.
func offerStale(t *testing.T, d *Device, found BadBlock, stale []byte) {
	t.Helper()
	if _, err := d.Repair(found, stale, true); err != nil {
		t.Fatal(err)
	}
	if data, bad := mustRead(t, d, 5, 0, 1); len(bad) == 0 && data[600] != 0 {
		t.Errorf("the block reads as good, and byte 600 is %d, want the 0 that was written", data[600])
	}
}

// The other replicas are healthy. A write arrives while the reply of one is on its way.
func TestStaleCopyInFlight(t *testing.T) {
	d := withZeroedSector(t)
	mustApply(t, d, part(5, 0, 9, "x"))
	found := mustBeDamaged(t, d)
	reply := filled(1)
	reply[9] = 'x'
	mustApply(t, d, part(5, 0, 600, "\x00"))
	offerStale(t, d, found, reply)
}

// No race: the only replica that answers is behind and has begun a catch-up copy, so it offers its block as Unproven.
// Repairer.agreeOnSuspect takes any copy that fits.
func TestStaleCopyFromBehind(t *testing.T) {
	d := withZeroedSector(t)
	mustApply(t, d, part(5, 0, 600, "\x00"))
	if found := mustBeDamaged(t, d); d.Fits(found, filled(1)) {
		t.Error("the content from before the write fits")
		offerStale(t, d, found, filled(1))
	}
}

// A disk may return other bytes at the next read. Here the sector returns to its old content between two writes.
func TestStaleCopyAfterMoreDamage(t *testing.T) {
	for name, second := range map[string]string{"a change": "x", "no change": "\x01"} {
		t.Run(name, func(t *testing.T) {
			d := withZeroedSector(t)
			mustApply(t, d, part(5, 0, 600, "\x00"))
			mustCheckpoint(t, d, "")
			d.filesVol().(*fakeVolume).files[fileName(window.Small, 0, "data")].put(0, filled(1))
			mustApply(t, d, part(5, 0, 9, second))
			stale := filled(1)
			copy(stale[9:], second)
			if d.Fits(mustBeDamaged(t, d), stale) {
				t.Error("a copy without the first write fits")
			}
		})
	}
}

// Writes on both sides of the damage, in one record, leave the true content recognizable.
func TestCopyFitsAroundDamage(t *testing.T) {
	d := withZeroedSector(t)
	rec := part(5, 0, sector-1, "a")
	rec.Ranges = append(rec.Ranges, part(5, 1, 600, "other block").Ranges[0], part(5, 0, 2*sector, "b").Ranges[0])
	mustApply(t, d, rec)
	want := filled(1)
	want[sector-1], want[2*sector] = 'a', 'b'
	if !d.Fits(mustBeDamaged(t, d), want) {
		t.Error("the true content does not fit")
	}
}

// The redo writes to a rotten block, which later becomes unreadable. Further writes rebuild its old content on zeros.
func TestOldContentAfterUnreadableSuspect(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, part(5, 0, 0, "a"))
	mustCheckpoint(t, d, "")
	disk := vol.files[fileName(window.Small, 0, "data")]
	disk.put(2000, []byte("rotten"))
	mustApply(t, d, part(5, 0, 600, "x"))
	d.EndRedo()
	mustCheckpoint(t, d, "")
	disk.dead = map[int64]bool{0: true}
	mustApply(t, d, part(5, 0, 0, "b"), part(5, 0, 0, "a"))
	if data, bad := mustRead(t, d, 5, 0, 1); len(bad) == 0 && data[600] != 'x' {
		t.Errorf("the block reads as good, and byte 600 is %d, want the x that was written", data[600])
	}
}
