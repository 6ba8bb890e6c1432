package device

import (
	"runtime"
	"testing"

	"dfs/blockstore"
)

// A scrub, a comparison and a catch-up visit each layer, and most layers of an old store have only a few blocks.
func TestAThinLayerAllocatesNoWholeChunk(t *testing.T) {
	d := mustOpen(t, t.TempDir(), newFakeVolume(1))
	record := whole(5, 256, 1, 1)
	mustApply(t, d, record)
	visits := map[string]func() (isDone bool, _ error){
		"ReadLayer": func() (bool, error) {
			l, _, err := d.ReadLayer(blockstore.ChunkOf(record.Ranges[0].Addr), 0)
			return len(l.Data) == blockSize, err
		},
		"ScrubNext": func() (bool, error) {
			_, last, err := d.ScrubNext(nil, 1)
			return last != nil, err
		},
	}
	const calls = 200
	const bytesMax = blockstore.ChunkBlocks * blockSize / 2 // under the race detector, a sync.Pool drops a quarter
	for name, visit := range visits {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range calls {
			if isDone, err := visit(); err != nil || !isDone {
				t.Fatalf("%s has missed the block: %v", name, err)
			}
		}
		runtime.ReadMemStats(&after)
		if each := (after.TotalAlloc - before.TotalAlloc) / calls; each > bytesMax {
			t.Errorf("%s allocates %d bytes for one block", name, each)
		}
	}
}
