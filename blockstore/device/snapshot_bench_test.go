package device

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"dfs/wal"
)

const layeredBlocks = 64 * largeBlocks

// layeredDevice returns a device with one file, in which each of 100 rounds has changed one block of every chunk. With
// snapshots, each round ends with one, so every chunk has 100 layers.
func layeredDevice(b *testing.B, snapshots bool) *Device {
	d := benchDevice(b, false)
	buf := make([]byte, 64*blockSize)
	for at := uint64(0); at < layeredBlocks; at += 64 {
		mustApply(b, d, streamRecord(buf, largeBlocks+at))
	}
	rnd := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		for at := uint64(0); at < layeredBlocks; at += largeBlocks {
			mustApply(b, d, streamRecord(buf[:blockSize], largeBlocks+at+rnd.Uint64N(largeBlocks)))
		}
		if snapshots {
			mustSnapshot(b, d)
		}
	}
	mustCheckpoint(b, d, "")
	return d
}

// BenchmarkSnapshots compares reads and writes without snapshots and with 100. Reads come from the host's page cache,
// so they show the cost of the layers undiluted by the disk.
func BenchmarkSnapshots(b *testing.B) {
	for _, snapshots := range []int{0, 100} {
		d := layeredDevice(b, snapshots > 0)
		rnd := rand.New(rand.NewPCG(2, 2))
		buf, present := make([]byte, largeBlocks*blockSize), make([]byte, largeBlocks/8)
		run := func(name string, blocks uint64, op func(b *testing.B, at uint64)) {
			b.Run(fmt.Sprintf("%s/snapshots=%d", name, snapshots), func(b *testing.B) {
				b.SetBytes(int64(blocks) * blockSize)
				for i := uint64(0); b.Loop(); i++ {
					at := i * blocks % layeredBlocks
					if blocks == 1 {
						at = rnd.Uint64N(layeredBlocks)
					}
					op(b, largeBlocks+at)
					if d.CheckpointWanted() {
						mustCheckpoint(b, d, "")
					}
				}
			})
		}
		for _, n := range []uint64{1, largeBlocks} {
			run(fmt.Sprintf("read%d", n), n, func(b *testing.B, at uint64) {
				if bad, err := d.Read(wal.Span{VDisk: 7, Block: at, Count: n}, buf[:n*blockSize], present); err != nil || len(bad) > 0 {
					b.Fatal(bad, err)
				}
			})
		}
		run("writePart", 1, func(b *testing.B, at uint64) { mustApply(b, d, part(7, at, 100, "some bytes")) })
		run("write1", 1, func(b *testing.B, at uint64) { mustApply(b, d, streamRecord(buf[:blockSize], at)) })
		run("write64", 64, func(b *testing.B, at uint64) { mustApply(b, d, streamRecord(buf[:64*blockSize], at)) })
	}
}

// BenchmarkCreateSnapshot measures the pause of Apply when the write-back buffer is full of partly changed blocks.
func BenchmarkCreateSnapshot(b *testing.B) {
	d := layeredDevice(b, false)
	for b.Loop() {
		b.StopTimer()
		mustCheckpoint(b, d, "")
		for i := range uint64(lateMax) {
			mustApply(b, d, part(7, largeBlocks+i*layeredBlocks/lateMax, 100, "some bytes"))
		}
		b.StartTimer()
		mustDelete(b, d, mustSnapshot(b, d))
	}
}
