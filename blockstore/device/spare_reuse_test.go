package device

import (
	"testing"

	"dfs/blockstore/device/internal/window"
)

// A chunk of one block, such as the map of a pooled file, must not keep all the space of the spare that it has taken.
func TestReusedSpareShrinksToItsBlocks(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		d := mustOpen(t, t.TempDir(), nil)
		mustApply(t, d, whole(6, 0, 16, 1), whole(6, 256, 256, 1), trim(6, 0, 1<<20))
		mustCheckpoint(t, d, "")
		if d.spares(window.Large) != 1 || d.spares(window.Small) != 1 {
			t.Fatal("there are no spare windows")
		}
		mustApply(t, d, whole(5, 3, 1, 2), whole(5, 300, 1, 2))
		if snapshot {
			mustSnapshot(t, d)
		}
		mustApply(t, d, whole(5, 301, 1, 2))
		mustCheckpoint(t, d, "")
		if n := dataBytes(t, d); n > 8*blockSize {
			t.Errorf("snapshot %v: three blocks take %d bytes", snapshot, n)
		}
		for _, block := range []uint64{3, 300, 301} {
			if _, bad := mustRead(t, d, 5, block, 1); len(bad) != 0 {
				t.Errorf("snapshot %v: block %d is damaged", snapshot, block)
			}
		}
	}
}
