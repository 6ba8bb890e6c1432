package fs

import (
	"context"
	"math/rand"
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/tests/support/fstest"
)

const pieceBytes = slot.PieceBytes

// pooledFile is /f, open on one mount of a world with a pool, and what it should contain.
type pooledFile struct {
	*mount
	w    *world
	pool *fstest.Pool
	ino  Ino
	h    Handle
	data []byte
}

// withPool runs a test in virtual time. The sizes are in MiB.
func withPool(t *testing.T, store, pool uint64, test func(*testing.T, *pooledFile)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, store<<8)
		f := &pooledFile{w: w, pool: w.disk.EnablePool(pool << 8), mount: w.mount(Options{ReserveBatch: 64})}
		f.ino, f.h = f.create(RootIno, "f")
		test(t, f)
		f.settle()
		w.fsck()
		if grants := f.pool.Table().Grants; len(grants) > 0 {
			t.Errorf("idle sessions keep the grants %v", grants)
		}
	})
}

// withMoved starts with four pieces in the pool.
func withMoved(t *testing.T, test func(*testing.T, *pooledFile)) {
	withPool(t, 64, 1024, func(t *testing.T, f *pooledFile) {
		f.must(f.put(0, 4*pieceBytes))
		f.wantPooled(4 * slot.PieceBlocks)
		test(t, f)
	})
}

func (f *pooledFile) settle() { time.Sleep(15 * time.Second) }

// put writes n random bytes.
func (f *pooledFile) put(off, n int) error {
	data := make([]byte, n)
	rand.New(rand.NewSource(int64(off + n + len(f.data)))).Read(data)
	_, err := f.Write(ctx, f.h, data, uint64(off), WriteOptions{})
	if err == nil {
		f.data = append(f.data, make([]byte, max(0, off+n-len(f.data)))...)
		copy(f.data[off:], data)
	}
	return err
}

func (f *pooledFile) resize(size uint64) {
	_, err := f.SetAttr(ctx, root, f.ino, f.h, SetAttr{Size: &size})
	f.must(err)
	f.data = append(f.data, make([]byte, size)...)[:size]
}

func (f *pooledFile) on(m *mount) *pooledFile {
	h, _, err := m.Open(ctx, root, f.ino, syscall.O_RDWR)
	m.must(err)
	return &pooledFile{m, f.w, f.pool, f.ino, h, f.data}
}

func (f *pooledFile) elsewhere() *pooledFile { return f.on(f.w.mount(Options{ReserveBatch: 64})) }

func (f *pooledFile) verify() {
	f.t.Helper()
	if f.read(f.h, len(f.data)+1, 0) != string(f.data) {
		f.t.Fatal("the file has other contents")
	}
}

func (f *pooledFile) wantPooled(blocks uint64) {
	f.t.Helper()
	if f.settle(); f.pool.Table().LiveBlocks != blocks {
		f.t.Fatalf("the pool has %d live blocks, want %d", f.pool.Table().LiveBlocks, blocks)
	}
}

func (f *pooledFile) remove() {
	f.must(f.Release(ctx, f.h))
	f.must(f.Unlink(ctx, root, RootIno, "f"))
}

func (f *pooledFile) slotOf(piece uint64) slot.Ref {
	p, err := f.cur.Load().nodes.peek(uint64(f.ino)).data.Pointer(ctx, piece)
	f.must(err)
	return p.Ref
}

func TestPoolMoveIsInvisible(t *testing.T) {
	withPool(t, 64, 64, func(t *testing.T, f *pooledFile) {
		_, small := f.create(RootIno, "small")
		f.write(small, string(make([]byte, filemap.FileBytesMin-1)), 0)
		for range 60 {
			f.must(f.put(len(f.data), 10_000))
		}
		before := f.attr(f.ino)
		if f.wantPooled(600_000/blockSize + 1); f.attr(f.ino) != before {
			t.Errorf("the attributes changed from %+v to %+v", before, f.attr(f.ino))
		}
		f.elsewhere().verify()
	})
}

func TestPoolOverwritesStayInTheStore(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		f.must(f.put(pieceBytes+5000, 3))
		for b := range slot.PieceBlocks {
			f.must(f.put(b*blockSize, blockSize))
		}
		f.wantPooled(3 * slot.PieceBlocks)
		f.elsewhere().verify()
	})
}

// slowReads lets a question about presence overtake the read of the inode.
type slowReads struct{ *fstest.Store }

func (s slowReads) Read(ctx context.Context, spans []blockstore.ReadSpan, index uint64) ([]blockstore.ReadResult, uint64, error) {
	time.Sleep(time.Millisecond)
	return s.Store.Read(ctx, spans, index)
}

// The other mount last saw the file in the store. So it reads blocks, or their presence, together with the inode.
func TestPoolHandOverAfterAMove(t *testing.T) {
	for _, writes := range []bool{false, true} {
		withPool(t, 64, 64, func(t *testing.T, f *pooledFile) {
			f.must(f.put(0, pieceBytes))
			other := f.elsewhere()
			synctest.Wait()
			other.decorate(slowReads{other.store}, other.clerk)
			other.read(other.h, 100, 0)
			if f.wantPooled(slot.PieceBlocks); writes {
				f.must(other.put(10, 10))
			}
			if other.read(other.h, 100, 0) != string(f.data[:100]) {
				t.Error("a pooled block was taken from the store")
			}
		})
	}
}

func TestPoolTrimmedPageIsRemembered(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		f.must(f.Allocate(ctx, nil, f.h, 1<<30, blockSize, fallocKeepSize)) // a second page
		f.must(f.put(0, 1))                                                 // measures the store
		f.store.Hold(true)
		f.must(f.Allocate(ctx, nil, f.h, 0, 4*pieceBytes, fallocPunchHole|fallocKeepSize))
		clear(f.data)
		f.must(f.put(10, 10))
		f.store.Hold(false)
		f.elsewhere().verify()
	})
}

func TestPoolChangeDuringAMove(t *testing.T) {
	for name, c := range map[string]struct {
		during func(f *pooledFile) error
		moves  bool
	}{
		"write to the piece":      {func(f *pooledFile) error { return f.put(7, 1) }, true},
		"write to all its blocks": {func(f *pooledFile) error { return f.overwrite(0, slot.Full) }, false},
		"write to another piece":  {func(f *pooledFile) error { return f.put(pieceBytes+7, 1) }, true},
		"write elsewhere":         {func(f *pooledFile) error { return f.elsewhere().put(7, 1) }, true},
		"other piece elsewhere":   {func(f *pooledFile) error { return f.elsewhere().put(pieceBytes, 1) }, true},
		"read elsewhere":          {func(f *pooledFile) error { f.elsewhere().verify(); return nil }, true},
		"truncation":              {func(f *pooledFile) error { f.resize(pieceBytes - 9); f.resize(pieceBytes); return nil }, true},
		"keep":                    {func(f *pooledFile) error { return f.KeepInStore(ctx, f.ino, true) }, false},
		"recall":                  {func(f *pooledFile) error { return f.EndGrants() }, false},
		"failure":                 {func(*pooledFile) error { return errors.Of(errors.KindIO) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			withMoved(t, func(t *testing.T, f *pooledFile) {
				f.must(f.put(0, 100))
				old := f.slotOf(0)
				f.pool.OnPut(func(context.Context) error { return c.during(f) })
				err := f.MovePieces(ctx, []slot.Owner{{Ino: uint64(f.ino)}}, false)
				if moved := f.slotOf(0) != old && f.slotOf(0).Segment != 0; moved != c.moves {
					t.Errorf("moved: %v (%v)", moved, err)
				}
				f.elsewhere().verify()
			})
		})
	}
}

func TestPoolRecallWhileAMoveWaitsForItsLock(t *testing.T) {
	withPool(t, 64, 64, func(t *testing.T, f *pooledFile) {
		f.must(f.put(0, pieceBytes))
		f.must(f.cur.Load().nodes.do1(ctx, shared(uint64(f.ino)), func(*node) error {
			f.settle()
			if len(f.pool.Table().Grants) != 1 {
				t.Error("no move waits")
			}
			return f.EndGrants()
		}))
		f.wantPooled(slot.PieceBlocks)
		f.elsewhere().verify()
	})
}

func TestPoolLostMoveIsNoLostWrite(t *testing.T) {
	withPool(t, 64, 64, func(t *testing.T, f *pooledFile) {
		f.must(f.put(0, pieceBytes))
		f.must(f.SyncAll(ctx))
		f.store.Hold(true)
		f.settle()
		f.clerk.End(errors.Of(errors.KindSessionEnded))
		f.settle()
		f.w.attach(f.mount)
		f.must(f.SyncMount(ctx))
		f.verify()
	})
}

func TestPoolRewrite(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		old := f.slotOf(2)
		f.must(f.MovePieces(ctx, []slot.Owner{{Ino: uint64(f.ino), Piece: 2}}, true))
		f.wantPooled(4 * slot.PieceBlocks)
		f.pool.Lose(old)
		f.elsewhere().verify()
	})
}

func TestPoolMissingIsNeverZeros(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		f.pool.Lose(f.slotOf(1))
		other := f.elsewhere()
		_, err := other.Read(ctx, other.h, make([]byte, 10), pieceBytes, ReadOptions{})
		want(t, "read", err, syscall.EIO)
		want(t, "partial write", other.put(pieceBytes, 10), syscall.EIO)
		f.must(other.put(pieceBytes, pieceBytes))
		f.verify()
	})
}

// The file has more map pages than one step frees, and is far too large to be walked.
func TestPoolSparseFile(t *testing.T) {
	const count, apart = 40, 1 << 44
	for _, orphan := range []bool{false, true} {
		withPool(t, 64, 64, func(t *testing.T, f *pooledFile) {
			for i := range uint64(count) {
				f.write(f.h, "x", (i+1)*apart)
			}
			f.wantPooled(count)
			f.must(f.Release(ctx, f.h))
			other := f.elsewhere()
			if at, err := other.Seek(ctx, other.h, apart+blockSize, seekData); at != 2*apart {
				t.Errorf("the next data is at %d: %v", at, err)
			}
			_, err := other.SetAttr(ctx, root, f.ino, other.h, SetAttr{Size: new(uint64(20*apart + blockSize))})
			f.must(err)
			if f.wantPooled(20); orphan {
				f.must(other.Unlink(ctx, root, RootIno, "f"))
				f.must(other.SyncAll(ctx))
				other.clerk.End(errors.Of(errors.KindSessionEnded))
				collectWithoutPool(f)
			} else {
				other.remove()
			}
			f.wantPooled(0)
		})
	}
}

// collectWithoutPool frees orphans as the leader does: its session has no client of the pool.
func collectWithoutPool(f *pooledFile) {
	s, err := New(Options{OrphanInterval: -1})
	f.must(err)
	f.w.attach(&mount{Server: s, t: f.t})
	retired, err := f.store.Retired(ctx)
	f.must(err)
	c := Collector{unopened: map[listedOrphan]time.Time{}}
	for range 2 {
		f.must(c.collectList(ctx, s.cur.Load(), retired[0]))
	}
}

func TestPoolSalvageKeepsTheMap(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		f.must(f.put(10, 10))
		f.close()
		f.clerk.End(nil)
		damagedTree{world: f.w}.trimInode(uint64(f.ino))
		m := f.w.mount(Options{})
		for _, action := range []fsck.Action{fsck.RemoveName, fsck.Salvage} {
			_, err := m.Repair(ctx, fsck.Repair{Action: action, Ino: uint64(f.ino), Dir: uint64(RootIno), Name: "f"})
			m.must(err)
		}
		f.on(m).verify()
		f.elsewhere().verify()
	})
}

func TestPoolKeep(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		f.must(f.Allocate(ctx, nil, f.h, 1<<40, pieceBytes, fallocKeepSize))
		before := f.attr(f.ino)
		f.must(f.KeepInStore(ctx, f.ino, true))
		if f.wantPooled(0); f.attr(f.ino) != before || f.pool.Table().Zeros != 0 {
			t.Error("the attributes changed, or zeros stayed in the pool")
		}
		f.pool.Collect()
		f.elsewhere().verify()

		f.must(f.KeepInStore(ctx, RootIno, true))
		dir, err := f.Mkdir(ctx, root, RootIno, "dir", 0o755)
		f.must(err)
		ino, h := f.create(dir.Attr.Ino, "new")
		f.write(h, string(f.data), 0)
		f.move(ino, 0)
		f.wantPooled(0)
		f.must(f.KeepInStore(ctx, ino, false))
		f.move(ino, 0)
		f.wantPooled(slot.PieceBlocks)
	})
}

func TestKeepNeedsAPool(t *testing.T) {
	want(t, "keep", newWorld(t, 1<<10).mount(Options{}).KeepInStore(ctx, RootIno, true), syscall.EOPNOTSUPP)
}

func TestPoolSiblingsArePrefetched(t *testing.T) {
	withPool(t, 64, 64, func(t *testing.T, f *pooledFile) {
		const count, visited = 24, 8
		f.must(f.put(0, filemap.FileBytesMin))
		for i := range count {
			_, h := f.create(RootIno, strconv.Itoa(i))
			f.write(h, string(f.data), 0)
		}
		f.wantPooled((count + 1) * filemap.FileBytesMin / blockSize)
		f.close()
		f.must(f.clerk.Close(ctx))
		m, prefetched := f.w.mount(Options{}), 0
		inos := m.names(RootIno)
		for i := range count {
			f.ino = inos[strconv.Itoa(i)]
			if synctest.Wait(); i >= visited {
				if n := m.cur.Load().nodes.peek(uint64(f.ino)); n != nil && n.data.Cached(0) {
					prefetched++
				}
			}
			m.lookup(RootIno, strconv.Itoa(i))
			f.on(m).verify()
		}
		if prefetched == 0 {
			t.Error("no pooled file was prefetched")
		}
	})
}
