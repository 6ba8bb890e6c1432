package device

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/wal"
)

const layeredBlocks = 64 * geom.LargeBlocks

// layeredDevice returns a device with one file of 64 chunks, after 100 rounds that each change some random blocks. With
// snapshots, each round ends with one.
func layeredDevice(b *testing.B, changes int, snapshots bool) *Device {
	d := benchDevice(b, true)
	buf := make([]byte, 64*blockSize)
	for at := uint64(0); at < layeredBlocks; at += 64 {
		mustApply(b, d, streamRecord(buf, geom.LargeBlocks+at))
	}
	rnd := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		for range changes {
			mustApply(b, d, streamRecord(buf[:blockSize], geom.LargeBlocks+rnd.Uint64N(layeredBlocks)))
		}
		if snapshots {
			mustSnapshot(b, d)
		}
	}
	mustCheckpoint(b, d, "")
	return d
}

// dropCaches empties the device's cache, and the host's of the device's files.
func dropCaches(b testing.TB, d *Device) {
	mustCheckpoint(b, d, "")
	evict(b, d.status.Dir)
	d.emptyCache()
}

// BenchmarkSnapshots compares reads and writes without snapshots and with 100. Between two snapshots 4 blocks change,
// which leaves about 7 layers in a chunk, or 256 blocks, which leaves about 100.
func BenchmarkSnapshots(b *testing.B) {
	for _, changes := range []int{4, 256} {
		for _, snapshots := range []int{0, 100} {
			b.Run(fmt.Sprintf("changes=%d/snapshots=%d", changes, snapshots), func(b *testing.B) {
				benchmarkLayers(b, layeredDevice(b, changes, snapshots > 0))
			})
		}
	}
}

func benchmarkLayers(b *testing.B, d *Device) {
	rnd := rand.New(rand.NewPCG(2, 2))
	buf, present := make([]byte, geom.LargeBlocks*blockSize), make([]byte, geom.LargeBlocks/8)
	run := func(name string, blocks uint64, op func(b *testing.B, at, blocks uint64)) {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(blocks) * blockSize)
			start := cpu()
			for i := uint64(0); b.Loop(); i++ {
				at := i * blocks % layeredBlocks
				if blocks == 1 {
					at = rnd.Uint64N(layeredBlocks)
				}
				if op(b, at, blocks); d.CheckpointWanted() {
					mustCheckpoint(b, d, "")
				}
			}
			b.ReportMetric(float64(cpu()-start)/float64(b.N), "cpu-ns/op")
		})
	}
	read := func(b *testing.B, at, blocks uint64) {
		span := wal.Span{VDisk: 7, Block: geom.LargeBlocks + at, Count: blocks}
		if bad, err := d.Read(span, buf[:blocks*blockSize], present); err != nil || len(bad) > 0 {
			b.Fatal(bad, err)
		}
	}
	write := func(b *testing.B, at, blocks uint64) {
		mustApply(b, d, streamRecord(buf[:blocks*blockSize], geom.LargeBlocks+at))
	}
	run("coldRead256", geom.LargeBlocks, func(b *testing.B, at, blocks uint64) {
		if at == 0 {
			b.StopTimer()
			dropCaches(b, d)
			b.StartTimer()
		}
		read(b, at, blocks)
	})
	run("cachedRead256", geom.LargeBlocks, read)
	run("cachedRead1", 1, read)
	run("writePart", 1, func(b *testing.B, at, _ uint64) { mustApply(b, d, part(7, geom.LargeBlocks+at, 100, "some bytes")) })
	run("write1", 1, write)
	run("write64", 64, write)
}

// BenchmarkCreateSnapshot measures the pause of Apply when the write-back buffer is full of partly changed blocks.
func BenchmarkCreateSnapshot(b *testing.B) {
	d := layeredDevice(b, 0, false)
	for b.Loop() {
		b.StopTimer()
		mustCheckpoint(b, d, "")
		for i := range uint64(window.LateMax) {
			mustApply(b, d, part(7, geom.LargeBlocks+i*layeredBlocks/window.LateMax, 100, "some bytes"))
		}
		b.StartTimer()
		mustDelete(b, d, mustSnapshot(b, d))
	}
}
