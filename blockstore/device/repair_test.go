package device

import (
	"testing"

	"dfs/blockstore/device/internal/window"
)

// A repair takes a round trip. A snapshot and a partial write during it leave two damaged versions of the block, whose
// stored checksums are the same mark. The reply has the older version, which must not replace the live one.
func TestRepairAcrossSnapshot(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	d.EndRedo()
	mustApply(t, d, whole(5, 0, 1, 1))
	mustCheckpoint(t, d, "")
	vol.files[fileName(window.Small, 0, "data")].put(100, []byte("rotten"))
	mustApply(t, d, part(5, 0, 9, "old"))
	_, found := readBlock(t, d, 5, 0)
	if len(found) != 1 {
		t.Fatalf("damaged blocks: %+v, want one", found)
	}
	snapshot := mustSnapshot(t, d)
	mustApply(t, d, part(5, 0, 9, "new"))

	older, live := filled(1), filled(1)
	copy(older[9:], "old")
	copy(live[9:], "new")
	if done, err := d.Repair(found[0], older, true); done || err != nil {
		t.Fatalf("repair with the snapshot's version: done %v, error %v", done, err)
	}
	if done, err := d.Repair(found[0], live, true); !done || err != nil {
		t.Fatalf("repair with the live version: done %v, error %v", done, err)
	}
	wantBlock(t, d, 5, 0, live)

	_, found = readBlock(t, d.At(snapshot), 5, 0)
	if len(found) != 1 {
		t.Fatalf("damaged blocks in the snapshot: %+v, want one", found)
	}
	if done, err := d.Repair(found[0], older, true); !done || err != nil {
		t.Fatalf("repair of the snapshot: done %v, error %v", done, err)
	}
	wantBlock(t, d.At(snapshot), 5, 0, older)
}
