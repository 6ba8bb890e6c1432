package prefetch

import "testing"

func TestWindowSurvivesReorderedReads(t *testing.T) {
	const mib, limit = 1 << 20, 4 << 20
	var w Reader
	requested := uint64(0)
	for i, piece := range []uint64{0, 1, 2, 3, 4, 6, 5, 8, 7, 11, 10, 9, 12} {
		s := w.advance(piece*mib, (piece+1)*mib, reach{fileSize: 1 << 30, windowMax: limit})
		if i >= 4 && (w.window != limit || s.from < s.to && (s.from < requested || s.to%mib != 0)) {
			t.Fatalf("read %d: window of %d bytes, prefetch of [%d, %d) after %d", i, w.window, s.from, s.to, requested)
		}
		requested = max(requested, s.to)
	}
	if s := w.advance(100*mib, 100*mib+blockSize, reach{fileSize: 1 << 30, windowMax: limit}); s.from < s.to || w.window != 0 {
		t.Fatalf("after a seek: window of %d bytes, prefetch of [%d, %d)", w.window, s.from, s.to)
	}
}

// The kernel reads the head of a file in growing steps, and a little beyond what the program wants.
func TestWindowGrowsWithTheRun(t *testing.T) {
	var w Reader
	off := uint64(0)
	for _, kib := range []uint64{16, 32, 64, 128, 128, 128} {
		w.advance(off, off+kib<<10, reach{fileSize: 1 << 30, windowMax: 4 << 20})
		off += kib << 10
	}
	if w.requested <= off || w.requested > 2*off {
		t.Errorf("%d bytes are requested after a run of %d", w.requested, off)
	}
}
