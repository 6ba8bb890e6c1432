package device

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
)

// manyChunks returns the directory of a closed device with n chunks, each with one block of zeros. Unless gap is 0, a
// free window follows every gap chunks, as removed files leave them.
func manyChunks(t testing.TB, n, gap uint64) string {
	d := mustOpen(t, t.TempDir(), nil)
	var sums []byte
	var allocated uint64
	changes := chunkmap.NewDelta()
	for i := range n {
		w := i
		if gap > 0 {
			w += i / gap
		}
		sums = append(sums, make([]byte, int(w+1)*geom.SmallBlocks*window.SumSize-len(sums))...)
		window.SetSumAt(sums, int(w)*geom.SmallBlocks, window.BlockSum(i, 0, zeroBlock[:]))
		for ; allocated <= w; allocated++ {
			check(t, third((&window.Window{Store: d.windows}).Allocate(false)))
		}
		changes.Set(blockstore.ChunkID{VDisk: i}, chunkmap.Entry{Win: window.MakeID(window.Small, w), Last: 1, Present: geom.SlotRange(0, 1)})
		if (i+1)%50_000 == 0 || i == n-1 {
			check(t, d.chunks.Table.Commit(changes, chunkmap.State{Index: 1, DeviceID: d.status.DeviceID}))
			changes = chunkmap.NewDelta()
		}
	}
	check(t, d.hostFiles(window.Small, "sum")[0].WriteBuffers([][]byte{sums}, 0))
	check(t, d.Close())
	return d.status.Dir
}

// evict removes the files of dir from the host's cache.
func evict(t testing.TB, dir string) {
	files, err := os.ReadDir(dir)
	check(t, err)
	for _, file := range files {
		f, err := os.Open(filepath.Join(dir, file.Name()))
		check(t, err)
		check(t, f.Sync())
		check(t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
		check(t, f.Close())
	}
}

// Each major fault is a read of one page, and so a seek. This map has about 2,000 pages.
func TestColdStartReadsTheMapInOrder(t *testing.T) {
	dir := manyChunks(t, 50_000, 0)
	evict(t, dir)
	var before, after unix.Rusage
	check(t, unix.Getrusage(unix.RUSAGE_SELF, &before))
	mustOpen(t, dir, nil)
	check(t, unix.Getrusage(unix.RUSAGE_SELF, &after))
	if faults := after.Majflt - before.Majflt; faults > 200 {
		t.Errorf("the start read %d pages one by one", faults)
	}
}

// BenchmarkColdStart opens a device with a million chunks. The limit of a cold start is 1.5 times a warm start plus one
// sequential read of the map.
func BenchmarkColdStart(b *testing.B) {
	for _, gap := range []uint64{0, 100} {
		b.Run(fmt.Sprint("gap=", gap), func(b *testing.B) {
			dir := manyChunks(b, 1_000_000, gap)
			start := func() { check(b, mustOpen(b, dir, nil).Close()) }
			var read, cold, warm float64
			for b.Loop() {
				evict(b, dir)
				read += seconds(func() {
					f, err := os.Open(filepath.Join(dir, chunkmap.FileName))
					check(b, err)
					_, err = io.Copy(io.Discard, f)
					check(b, err)
					check(b, f.Close())
				})
				evict(b, dir)
				cold += seconds(start)
				warm += seconds(start)
			}
			b.ReportMetric(read/float64(b.N), "read-s")
			b.ReportMetric(cold/float64(b.N), "cold-s")
			b.ReportMetric(warm/float64(b.N), "warm-s")
			b.ReportMetric(cold/(1.5*warm+read), "cold/limit")
		})
	}
}

func seconds(do func()) float64 {
	begun := time.Now()
	do()
	return time.Since(begun).Seconds()
}
