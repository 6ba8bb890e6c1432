package fs

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"dfs/fs/layout"
	"dfs/pool/slot"
)

func TestStreamedBlocksLeaveTheCache(t *testing.T) {
	const cacheBytes, piece = 4 << 20, 128 << 10
	for name, c := range map[string]struct {
		size   uint64
		kernel Invalidator
		stays  bool
	}{
		"large file":            {cacheBytes + piece, &hook{f: func() {}}, false},
		"file that fits":        {cacheBytes / 2, &hook{f: func() {}}, true},
		"large file, no kernel": {cacheBytes + piece, nil, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1<<20)
			a, b := w.mount(Options{}), w.mount(Options{CacheBytes: cacheBytes, Invalidator: c.kernel})
			ino, h := a.create(RootIno, "f")
			a.write(h, strings.Repeat("x", int(c.size)), 0)
			g, _, err := b.Open(ctx, root, ino, syscall.O_RDONLY)
			b.must(err)
			for off := uint64(0); off < c.size; off += piece {
				if b.read(g, piece, off) != strings.Repeat("x", piece) {
					t.Fatalf("%s: wrong data at %d", name, off)
				}
				synctest.Wait()
			}
			if got := b.cur.Load().cache.Has(layout.DataAddr(uint64(ino), c.size/blockSize-1)); got != c.stays {
				t.Errorf("%s: the last block is cached: %v", name, got)
			}
		})
	}
}

// Each request for a part of a piece costs an operation on each of its disks.
func TestSequentialReaderGetsEachPieceOnce(t *testing.T) {
	for _, size := range []int{200 << 10, 700 << 10} {
		withPool(t, 64, 64, func(t *testing.T, f *pooledFile) {
			f.must(f.put(0, size))
			f.wantPooled(uint64(size / blockSize))
			reader, before := f.elsewhere(), f.pool.SlotReads()
			for off, step := 0, 16<<10; off < size; off, step = off+step, min(2*step, 128<<10) { // as the kernel does
				if reader.read(reader.h, step, uint64(off)) != string(f.data[off:min(off+step, size)]) {
					t.Fatalf("wrong data at %d", off)
				}
				synctest.Wait()
			}
			if got, want := f.pool.SlotReads()-before, (size+pieceBytes-1)/pieceBytes; got != want {
				t.Errorf("%d reads of slots for a file of %d pieces", got, want)
			}
		})
	}
}

func TestRandomReadGetsOnlyItsBlock(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		const block = slot.PieceBlocks + 3
		reader := f.elsewhere()
		reader.read(reader.h, blockSize, block*blockSize)
		synctest.Wait()
		if reader.cur.Load().cache.Has(layout.DataAddr(uint64(f.ino), block+1)) {
			t.Error("the next block was read too")
		}
	})
}
