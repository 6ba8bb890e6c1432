package fs

import (
	"testing"

	"dfs/fs/internal/contents"
)

const trimWindow, freeWholeBlocks = contents.WindowBlocks, contents.WindowBlocks

// BenchmarkWriteSmall overwrites parts of two cached blocks.
func BenchmarkWriteSmall(b *testing.B) {
	m := newWorld(b, 1<<30).mount(Options{})
	_, h := m.create(RootIno, "f")
	data := make([]byte, blockSize)
	b.ReportAllocs()
	for b.Loop() {
		data[0]++
		_, err := m.Write(ctx, h, data, 100, WriteOptions{})
		m.must(err)
	}
}

// BenchmarkReadMiss reads single blocks of a file that is much larger than the cache.
func BenchmarkReadMiss(b *testing.B) {
	const blocks = 1 << 13
	m := newWorld(b, 1<<30).mount(Options{CacheBytes: 1 << 20})
	_, h := m.create(RootIno, "f")
	m.must(m.Allocate(ctx, nil, h, 0, blocks*blockSize, 0))
	data := make([]byte, blockSize)
	b.ReportAllocs()
	for i := uint64(0); b.Loop(); i++ {
		_, err := m.Read(ctx, h, data, i*1021%blocks*blockSize, ReadOptions{})
		m.must(err)
	}
}
