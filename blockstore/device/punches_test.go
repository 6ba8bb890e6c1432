package device

import (
	"testing"

	"dfs/blockstore/device/internal/window"
	"dfs/wal"
)

func TestPunchesWaitForTheCheckpoint(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	m := newModel()
	apply := func(r *wal.Record) {
		mustApply(t, d, r)
		m.apply(r)
	}
	expect := func(when string, slot int64, want byte) {
		t.Helper()
		var stored [1]byte
		if err := vol.files[fileName(window.Large, 0, "data")].ReadAt(stored[:], slot*blockSize); err != nil || stored[0] != want {
			t.Errorf("%s, slot %d holds %d (%v), want %d", when, slot, stored[0], err, want)
		}
		mustEqual(t, d, m)
	}
	apply(whole(1, 256, 256, 9))
	mustCheckpoint(t, d, "")
	apply(&wal.Record{Trims: []wal.Span{{VDisk: 1, Block: 256, Count: 3}}})
	expect("after the trim", 0, 9)
	apply(whole(1, 257, 1, 5))
	mustCheckpoint(t, d, "")
	for slot, want := range []byte{0, 5, 0, 9} {
		expect("after the checkpoint", int64(slot), want)
	}
}
