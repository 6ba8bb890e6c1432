package fs

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"dfs/fs/layout"
	"dfs/internal/pool/slot"
)

func TestWindowSurvivesReorderedReads(t *testing.T) {
	const mib, limit = 1 << 20, 4 << 20
	var w readWindow
	requested := uint64(0)
	for i, piece := range []uint64{0, 1, 2, 3, 4, 6, 5, 8, 7, 11, 10, 9, 12} {
		from, to := w.advance(piece*mib, (piece+1)*mib, 1<<30, limit)
		if i >= 4 && (w.size != limit || from < to && (from < requested || to%mib != 0)) {
			t.Fatalf("read %d: window of %d bytes, prefetch of [%d, %d) after %d", i, w.size, from, to, requested)
		}
		requested = max(requested, to)
	}
	if from, to := w.advance(100*mib, 100*mib+blockSize, 1<<30, limit); from < to || w.size != 0 {
		t.Fatalf("after a seek: window of %d bytes, prefetch of [%d, %d)", w.size, from, to)
	}
}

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

// The kernel reads the head of a file in growing steps, and a little beyond what the program wants.
func TestWindowGrowsWithTheRun(t *testing.T) {
	var w readWindow
	off := uint64(0)
	for _, kib := range []uint64{16, 32, 64, 128, 128, 128} {
		w.advance(off, off+kib<<10, 1<<30, 4<<20)
		off += kib << 10
	}
	if w.requested <= off || w.requested > 2*off {
		t.Errorf("%d bytes are requested after a run of %d", w.requested, off)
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
