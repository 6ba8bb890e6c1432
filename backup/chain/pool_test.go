package chain

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/backup/archive"
	"dfs/backup/restore"
	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/pool/slot"
	"dfs/tests/support/tier"
	"dfs/wal"
)

const poolBlocks = 1 << 20

func pooledWorld(t *testing.T, storeBlocks uint64) *world {
	w := newWorld(t, storeBlocks)
	w.disk.EnablePool(poolBlocks)
	return w
}

// move takes the first 8 MiB of a file to the pool.
func (m *mount) move(name string) {
	m.t.Helper()
	e, err := m.Lookup(ctx, root, fs.RootIno, name)
	if errors.Is(err, errors.KindNotExist) {
		return
	}
	pieces := make([]slot.Owner, 32)
	for i := range pieces {
		pieces[i] = slot.Owner{Ino: uint64(e.Attr.Ino), Piece: uint64(i)}
	}
	must(m.t, m.SyncAll(ctx)) // MovePieces skips a piece that a bulk write is moving
	must(m.t, cmp.Or(err, m.MovePieces(ctx, pieces, false)))
}

func (m *mount) punch(name string, offset, length uint64) {
	m.allocate(name, offset, length, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE)
}

// churned returns the contents of the large files that churn makes.
func (m *mount) churned() map[string]string {
	files := map[string]string{}
	for i := range 10 {
		name := fmt.Sprint("f", i)
		if _, err := m.Lookup(ctx, root, fs.RootIno, name); err == nil {
			files[name] = string(m.read(name))
		}
	}
	return files
}

// mustRestore returns the blocks that the pool then holds.
func (w *world) mustRestore(dir string) (pooled uint64) {
	w.t.Helper()
	must(w.t, w.restore(FromEntries(chainAt(w.t, dir, ""))))
	w.check()
	if p := w.disk.Pool(); p != nil {
		pooled = p.Table().LiveBlocks
	}
	return pooled
}

func (w *world) wantFile(name string, want []byte) {
	w.t.Helper()
	if !bytes.Equal(w.mount().read(name), want) {
		w.t.Fatalf("%s differs", name)
	}
}

func TestPooledChainRestoresWithAndWithoutAPool(t *testing.T) {
	tier.Slow(t)
	w, dir, r := pooledWorld(t, roomy), t.TempDir(), rand.New(rand.NewPCG(3, 4))
	m := w.mount()
	m.mkdir("many")
	for point := range 4 {
		churn(m, r)
		for range 6 {
			m.move(fmt.Sprint("f", r.IntN(10)))
		}
		w.backup(dir, Options{})
		if w.disk.Pool().Table().LiveBlocks == 0 {
			t.Fatal("nothing is pooled")
		}
		want := m.churned()
		for i, fresh := range []*world{newWorld(t, roomy), pooledWorld(t, roomy), pooledWorld(t, 2500)} {
			if pooled := fresh.mustRestore(dir); (pooled > 0) != (i > 0) || len(fresh.notices) > 0 {
				t.Errorf("point %d, target %d: %d blocks are pooled, notices %q", point, i, pooled, fresh.notices)
			}
			if !maps.Equal(fresh.mount().churned(), want) {
				t.Fatalf("point %d, target %d: the files differ", point, i)
			}
		}
	}
}

func TestMoveIsNoChangeButAHoleIs(t *testing.T) {
	w, dir, data := newWorld(t, roomy), t.TempDir(), random(1, 3<<20)
	m := w.mount()
	m.write("file", 0, data)
	w.backup(dir, Options{})
	withoutPool := w.cluster()
	w.disk.EnablePool(poolBlocks)
	m = w.mount()
	m.move("file")
	if r := w.backup(dir, Options{}); r.Read > 16*wal.BlockSize {
		t.Errorf("the backup after the move has %d bytes", r.Read)
	}
	if got := w.diff(1, 2); len(got) > 0 || w.disk.Pool().Table().LiveBlocks != 768 {
		t.Errorf("after the move: %q", got)
	}
	m.punch("file", 1<<20, 8192)
	clear(data[1<<20:][:8192])
	if r := w.backup(dir, Options{}); r.Read != wal.BlockSize || !slices.Equal(w.diff(2, 3), []string{"changed /file"}) {
		t.Errorf("after the hole: %d bytes read, %q", r.Read, w.diff(2, 3))
	}
	fresh := newWorld(t, roomy)
	fresh.mustRestore(dir)
	fresh.wantFile("file", data)
	_, err := ToStream(ctx, withoutPool, io.Discard, "", Options{Snapshot: w.list[2].Name})
	wantError(t, err, errors.KindAgain, "the pool was enabled")
}

func TestBackupHasOnlyTheChangedBlocksOfMovedPieces(t *testing.T) {
	w, dir, data := pooledWorld(t, roomy), t.TempDir(), random(1, 8*slot.PieceBytes)
	m := w.mount()
	m.write("file", 0, data)
	m.move("file")
	m.punch("file", 0, wal.BlockSize)
	w.backup(dir, Options{})
	clear(data[:wal.BlockSize])
	m.write("file", 0, data[:wal.BlockSize]) // reads like the hole, but is a block
	for piece := range uint64(8) {
		at := piece*slot.PieceBytes + (1+7*piece)*wal.BlockSize
		data[at]++
		m.write("file", at, data[at:at+1])
	}
	m.move("file")
	if r := w.backup(dir, Options{}); r.Read != 10*wal.BlockSize {
		t.Errorf("the backup of an inode and 9 blocks has %d", r.Read/wal.BlockSize)
	}
	fresh := newWorld(t, roomy)
	fresh.mustRestore(dir)
	fresh.wantFile("file", data)
}

func TestPooledChangesContinueAfterAnyChunk(t *testing.T) {
	w := pooledWorld(t, roomy)
	m := w.mount()
	for _, name := range []string{"a", "b"} {
		m.write(name, 0, random(1, 2<<20))
		m.allocate(name, 31<<20, 2<<20, 0)
		m.move(name)
		m.write(name, 1<<20, []byte("x"))
		m.write(name, 1<<30, []byte("x"))
	}
	must(t, w.create(ctx, "s"))
	list := func(after *blockstore.ChunkID) (ids []blockstore.ChunkID, changes []string) {
		must(t, w.cluster().Logical().Changes(ctx, 0, 1, after, func(c blockstore.Change) error {
			ids, changes = append(ids, c.ChunkID), append(changes, fmt.Sprint(c))
			return nil
		}))
		return ids, changes
	}
	ids, all := list(nil)
	for i := range ids {
		if got, rest := list(&ids[i]); !slices.Equal(rest, all[i+1:]) {
			t.Fatalf("after %v: %v of %v", ids[i], got, ids)
		}
	}
}

// largeChain backs up a file that spans two map pages, and then overwrites of an eighth of each piece.
func largeChain(t *testing.T) (dir string, data []byte) {
	const start = 22 << 20
	w, dir := newWorld(t, roomy), t.TempDir()
	m := w.mount()
	m.write("file", start, random(1, 20<<20))
	w.backup(dir, Options{})
	for i := range uint64(80) {
		m.write("file", start+i*slot.PieceBytes+8192, random(byte(i), 32<<10))
	}
	w.backup(dir, Options{})
	return dir, m.read("file")
}

func TestRestoreLargerThanTheStore(t *testing.T) {
	tier.Slow(t)
	dir, data := largeChain(t)
	for name, mishap := range map[string]func(w *world) error{
		"smooth":     func(*world) error { return nil },
		"failed Put": func(*world) error { return errors.Of(errors.KindUnavailable) },
		"recall":     func(w *world) error { return w.recall() },
	} {
		t.Run(name, func(t *testing.T) {
			w := pooledWorld(t, 400)
			var puts atomic.Int64
			w.disk.Pool().OnPut(func(context.Context) error {
				if n := puts.Add(1); n == 2 || n == 11 || n == 12 {
					return mishap(w)
				}
				return nil
			})
			w.mustRestore(dir)
			w.wantFile("file", data)
		})
	}
	t.Run("restarted", func(t *testing.T) {
		w := pooledWorld(t, 400)
		chain := chainAt(t, dir, "1")
		wantError(t, w.restore(FromEntries(append(chain, chain...))), errors.KindInvalid, "unfinished")
		first := w.disk.Pool().Table().LiveBlocks
		if second := w.mustRestore(dir); first != 5120 || second != first {
			t.Errorf("%d live blocks, and %d after the restart", first, second)
		}
	})
	t.Run("no room in the pool", func(t *testing.T) {
		small, large := newWorld(t, 400), newWorld(t, roomy)
		small.disk.EnablePool(1000)
		wantError(t, small.restore(FromEntries(chainAt(t, dir, ""))), errors.KindNoSpace, "too small")
		small.disk.Pool().SetDown(true)
		wantError(t, small.restore(FromEntries(chainAt(t, dir, ""))), errors.KindNoSpace, "takes no writes")
		large.disk.EnablePool(1000)
		large.mustRestore(dir)
		large.wantFile("file", data)
	})
	t.Run("blocks in any order", func(t *testing.T) {
		w, plain := pooledWorld(t, 400), newWorld(t, roomy)
		plain.mustRestore(dir)
		h := chainAt(t, dir, "1")[0].Header
		frames := func(_ context.Context, emit func(restore.Frame) error) (err error) {
			for a, block := range blocksOf(plain.disk) {
				e := archive.Extent{Kind: archive.Data, VDisk: a.VDisk, Block: a.Block, Count: 1, Data: block}
				err = cmp.Or(err, emit(func(context.Context) ([]archive.Extent, error) { return []archive.Extent{e}, nil }))
			}
			return err
		}
		target, end := w.target()
		_, err := restore.Run(ctx, target, func(apply func(restore.Backup) error) error {
			return apply(restore.Backup{Header: h, Frames: frames})
		}, flow.Reporter{})
		end()
		must(t, err)
		w.check()
		w.wantFile("file", data)
	})
}

func TestDirectoriesAndKeptFilesAreRestoredToTheStore(t *testing.T) {
	w, dir, data := pooledWorld(t, roomy), t.TempDir(), random(1, 4<<20)
	m := w.mount()
	m.write("kept", 0, data)
	must(t, m.KeepInStore(ctx, m.ino("kept"), true))
	for i := range 500 {
		_, err := m.Link(ctx, root, m.ino("kept"), fs.RootIno, fmt.Sprintf("%0200d", i))
		must(t, err)
	}
	w.backup(dir, Options{})
	fresh := pooledWorld(t, roomy)
	fresh.mustRestore(dir)
	fresh.wantBlocks(w.copies[1])

	small := pooledWorld(t, 400)
	if pooled := small.mustRestore(dir); pooled != 1024 {
		t.Errorf("%d blocks are pooled", pooled)
	}
	small.wantNotice("4.0 MiB of files with the keep flag")
	small.wantFile("kept", data)
}

func TestLostSlotMakesABackupIncomplete(t *testing.T) {
	w, dir := pooledWorld(t, roomy), t.TempDir()
	m := w.mount()
	m.write("file", 0, random(1, 1<<20))
	m.move("file")
	for _, s := range w.disk.Pool().Table().Segments {
		for n := range s.Next {
			w.disk.Pool().Lose(slot.Ref{Segment: s.ID, Slot: n})
		}
	}
	w.backupIncomplete(dir)
	m.set("file", fs.SetAttr{Size: new(uint64(0))})
	w.backup(dir, Options{})
}

func TestLostOldSlotDoesNotHideAChange(t *testing.T) {
	w, dir, zeros := pooledWorld(t, roomy), t.TempDir(), make([]byte, slot.PieceBytes)
	m := w.mount()
	m.write("file", 0, random(1, slot.PieceBytes))
	m.move("file")
	w.backup(dir, Options{})
	old := w.disk.Pool().Table().Segments[0].ID
	w.disk.Pool().Lose(slot.Ref{Segment: old})
	m.write("file", 0, zeros)
	m.move("file")
	w.backup(dir, Options{}) // fails if it depends on the replaced data
	fresh := newWorld(t, roomy)
	fresh.mustRestore(dir)
	fresh.wantFile("file", zeros)
}
