package device

import (
	"testing"

	"dfs/blockstore/device/internal/geom"
	"dfs/wal"
)

// firstBytes changes one byte in each of a large chunk's first blocks.
func firstBytes(blocks uint64) *wal.Record {
	rec := &wal.Record{}
	for i := range blocks {
		rec.Ranges = append(rec.Ranges, wal.Range{VDisk: 5, Block: geom.LargeBlocks + i, Data: []byte{2}})
	}
	return rec
}

func TestPartialWritesPrefetchWhatTheyInherit(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, geom.LargeBlocks, 100, 1))
	mustSnapshot(t, d)
	mustApply(t, d, firstBytes(10))
	vol.prefetchedBytes.Store(0)

	mustApply(t, d, firstBytes(50), whole(5, geom.LargeBlocks+50, 50, 3))

	if blocks := vol.prefetchedBytes.Load() / blockSize; blocks != 40 {
		t.Errorf("%d blocks were prefetched, want the 40 that were inherited", blocks)
	}
}

func TestOnlyDensePartialWritesStartTheirWriteback(t *testing.T) {
	for changed, want := range map[uint64]int64{3: 0, 50: 50} {
		vol := newFakeVolume(1)
		d := mustOpen(t, t.TempDir(), vol)
		mustApply(t, d, whole(5, geom.LargeBlocks, 100, 1), firstBytes(changed))

		check(t, d.windows.WriteAll())

		if blocks := vol.writebackBytes.Load() / blockSize; blocks != want {
			t.Errorf("the writeback has started for %d of %d blocks, want %d", blocks, changed, want)
		}
	}
}
