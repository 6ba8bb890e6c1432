package fs

import (
	"context"
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/retry"
	"dfs/internal/space"
	"dfs/lockserver"
	"dfs/pool/slot"
	"dfs/tests/support/fstest"
)

// fill appends until ENOSPC.
func (f *pooledFile) fill() {
	f.t.Helper()
	var err error
	for err == nil {
		err = f.put(len(f.data), pieceBytes/2)
	}
	want(f.t, "the last write", err, syscall.ENOSPC)
}

func (f *pooledFile) df() StatFS {
	f.must(f.SyncAll(ctx))
	st, err := f.StatFS(ctx)
	f.must(err)
	return st
}

// fillStore makes small files until the store has so many free blocks.
func (f *pooledFile) fillStore(free uint64) {
	for i := range f.df().FilesFree {
		if f.df().FilesFree <= free {
			return
		}
		_, h := f.create(RootIno, strconv.FormatUint(i, 10))
		f.must(f.Release(ctx, h))
	}
}

func TestPoolFillsAsDFPredicts(t *testing.T) {
	withPool(t, 4, 40, func(t *testing.T, f *pooledFile) {
		f.pool.OnPut(func(ctx context.Context) error { return retry.Sleep(ctx, 2*time.Second) })
		empty := f.df()
		f.fill()
		full := f.df()
		written := uint64(len(f.data))/blockSize + f.pool.Table().DroppedBlocks // no collector runs here
		if written > empty.Avail || written+2*slot.PieceBlocks < empty.Avail {
			t.Errorf("wrote %d blocks where %d were available", written, empty.Avail)
		}
		if full.Blocks != empty.Blocks || full.FilesFree < full.Files/5 {
			t.Errorf("df went from %+v to %+v", empty, full)
		}
		f.must(f.put(len(f.data)-100, 100)) // these blocks are in the store
		want(t, "an overwrite of pooled blocks", f.put(0, pieceBytes), syscall.ENOSPC)
		f.fillStore(0)
		f.verify()
		f.remove()

		f.ino, f.h = f.create(RootIno, "f")
		time.AfterFunc(10*time.Second, f.pool.Collect)
		for i := range 32 {
			f.must(f.put(i*pieceBytes, pieceBytes))
		}
	})
}

func TestPoolDownFallsBackToTheStore(t *testing.T) {
	withPool(t, 4, 40, func(t *testing.T, f *pooledFile) {
		f.pool.SetDown(true)
		available := f.df().Avail
		if f.fill(); available > 1024*8/10 || len(f.data) < 3<<20 {
			t.Errorf("wrote %d bytes where %d blocks were available", len(f.data), available)
		}
		f.pool.SetDown(false)
		f.must(f.put(len(f.data), 1<<20))
		f.wantPooled(uint64(len(f.data)) / blockSize)
		f.elsewhere().verify()
	})
}

func TestPoolTakesDataPastSmallFiles(t *testing.T) {
	withPool(t, 4, 40, func(t *testing.T, f *pooledFile) {
		f.fillStore(190)
		for i := range 16 {
			f.must(f.put(i*pieceBytes, pieceBytes))
		}
		f.elsewhere().verify()
	})
}

func TestPoolTakesRandomOverwritesBeyondTheStore(t *testing.T) {
	withPool(t, 2, 400, func(t *testing.T, f *pooledFile) {
		const blocks = 1024
		f.must(f.Allocate(ctx, nil, f.h, 0, blocks*blockSize, 0))
		for i := range 2 * blocks {
			f.must(f.put(i*389%blocks*blockSize, blockSize))
		}
		f.elsewhere().verify()
	})
}

func TestPoolCountsAllocations(t *testing.T) {
	withPool(t, 4, 1024, func(t *testing.T, f *pooledFile) {
		const size = 600 << 20
		before := f.df()
		for range 2 {
			f.must(f.Allocate(ctx, nil, f.h, 0, size, 0))
		}
		if after := f.df(); before.Avail-after.Avail < size/blockSize || f.attr(f.ino).Blocks != size/512 {
			t.Errorf("df went from %+v to %+v", before, after)
		}
		want(t, "too much", f.Allocate(ctx, nil, f.h, size, size, 0), syscall.ENOSPC)
		f.remove()
		if f.settle(); f.pool.Table().Zeros != 0 {
			t.Error("the zeros outlive their file")
		}
	})
}

// heldStore is a store that snapshots have filled, and in which moves have used their overdraft.
type heldStore struct{ *fstest.Store }

func (heldStore) Headroom() blockstore.Headroom {
	return blockstore.Headroom{Window: 256, Free: -space.MoveSteps}
}

func TestPoolMoveIsNoRemoval(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		f.must(f.put(0, 8*blockSize))
		time.Sleep(2 * time.Minute) // the mover stops
		synctest.Wait()
		f.decorate(heldStore{f.store}, f.clerk)
		want(t, "move", f.MovePieces(ctx, []slot.Owner{{Ino: uint64(f.ino)}}, false), syscall.ENOSPC)
		f.resize(pieceBytes) // frees no block of the store
		f.remove()
		f.wantPooled(0)
	})
}

func TestRunningMountFindsANewPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1024)
		f := &pooledFile{w: w, mount: w.mount(Options{})}
		f.ino, f.h = f.create(RootIno, "f")
		if f.fill(); len(f.data) < 4<<20-pieceBytes {
			t.Errorf("without a pool the store took only %d bytes", len(f.data))
		}
		f.pool = w.disk.EnablePool(1 << 20)
		leader := w.mount(Options{})
		time.AfterFunc(5*time.Second, func() { leader.move(f.ino, 0, 1, 2, 3, 4, 5, 6, 7) })
		f.must(f.put(len(f.data), pieceBytes))
		f.settle()
		f.elsewhere().verify()
	})
}

func TestPoolWriterYieldsToALastingRevoke(t *testing.T) {
	withPool(t, 4, 40, func(t *testing.T, f *pooledFile) {
		f.pool.SetDown(true)
		f.must(f.put(0, 3<<20))
		f.settle()
		wanted, start := &f.cur.Load().wanted, time.Now()
		wanted.begin(lockserver.LockID(f.ino))
		defer wanted.end(lockserver.LockID(f.ino))
		if err := f.put(3<<20, pieceBytes); err != nil || time.Since(start).Round(time.Second) != time.Second {
			t.Errorf("the write returned after %v: %v", time.Since(start), err)
		}
	})
}
