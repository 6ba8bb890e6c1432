package lost_test

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/backup/archive"
	"dfs/backup/lost"
	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// countReads returns the number of blocks of file contents that runs take from backups from now on.
func (w *world) countReads() *uint64 {
	blocks := new(uint64)
	w.onRead = func(_ int, e archive.Extent) error {
		*blocks += e.Count
		return nil
	}
	return blocks
}

// atRead calls f once: when a run reads the start of a piece from a backup for the nth time.
func (w *world) atRead(piece uint64, n int, f func() error) {
	w.onRead = func(_ int, e archive.Extent) error {
		if first := piece * 64; first < e.Block || first >= e.Block+e.Count {
			return nil
		}
		if n--; n == 0 {
			return f()
		}
		return nil
	}
}

func TestUnchangedFileGetsOnlyItsLostBlocks(t *testing.T) {
	inBothFormats(t, func(w *world) {
		w.create("/sound", piece)
		data := w.create("/film", 3*piece+5000)
		before := w.stat("/film")
		w.backUp()
		w.lose("/film", 1, 3)
		read := w.countReads()
		if f := w.restore(lost.Restored, 1); f.Refilled != piece+5000 || *read != 64+2 || f.Path != "/film" {
			w.Errorf("%+v; %d blocks were read", f, *read)
		}
		w.wantFile("/film", data)
		if after := w.stat("/film"); after != before {
			w.Errorf("the attributes were %+v, and are %+v", before, after)
		}
		w.wantNoLosses()
	})
}

func TestRenamesAndHardLinksAreFollowed(t *testing.T) {
	w := newWorld(t)
	w.mkdir("/a")
	data := w.create("/a/film", 2*piece)
	w.backUp()
	w.rename("/a", "/b")
	w.rename("/b/film", "/b/movie")
	other := w.create("/b/film", 2*piece)
	_, err := w.files.Link(ctx, root, w.stat("/b/movie").Ino, fs.RootIno, "link")
	must(t, err)
	w.set("/link", fs.SetAttr{Mode: new(uint32(0o4750))})
	w.lose("/link", 0)
	w.restore(lost.Restored, 1)
	w.wantFile("/b/movie", data)
	w.wantFile("/link", data)
	w.wantFile("/b/film", other)
	if a := w.stat("/link"); a.Nlink != 2 || a.Mode&0o7777 != 0o4750 {
		t.Errorf("%+v", a)
	}
	w.wantNoLosses()
}

func TestRestoreAfterARepair(t *testing.T) {
	inBothFormats(t, func(w *world) {
		data := w.create("/film", 3*piece+1)
		mtime := w.stat("/film").Mtime
		w.backUp()
		w.lose("/film", 0, 3)
		w.repair()
		w.backUp() // it has the zeros
		ctime := w.stat("/film").Ctime
		w.restore(lost.Restored, 1)
		w.wantFile("/film", data)
		if a := w.stat("/film"); !a.Mtime.Equal(mtime) || !a.Ctime.After(ctime) {
			w.Errorf("%+v", a)
		}
		w.wantNoLosses()
	})
}

// The repair of a damaged map lists the whole file.
func TestSparseFileLeavesTheListOfZeroedFiles(t *testing.T) {
	w := newWorld(t)
	data := slices.Concat(w.create("/image", piece), make([]byte, piece), random(piece))
	w.write("/image", 2*piece, data[2*piece:])
	w.backUp()
	w.lose("/image", 2)
	w.repair()
	must(t, w.files.SyncAll(ctx))
	list := w.zeroedFiles()
	in := expect.Value(w.view().Inode(uint64(w.stat("/image").Ino)))
	list.Add(in, []wal.Span{{VDisk: in.Ino, Count: 1 << 20}})
	must(t, w.files.SaveZeroed(ctx, list))
	if f := w.restore(lost.Restored, 1); f.Refilled != piece {
		t.Errorf("%+v", f)
	}
	w.wantFile("/image", data)
	w.wantNoLosses()
}

// Each of these changes leaves the size, and an mtime that the backup has or that the repair has noted.
func TestHiddenChangeIsNotMixedWithTheBackup(t *testing.T) {
	allocate := func(w *world, mode uint32, offset uint64) {
		h, _, err := w.files.Open(ctx, root, w.stat("/song").Ino, unix.O_RDWR)
		must(w, err)
		must(w, w.files.Allocate(ctx, nil, h, offset, wal.BlockSize, mode))
	}
	for name, change := range map[string]func(*world){
		"other bytes":     func(w *world) { w.write("/song", 10, []byte("new tags")) },
		"a new hole":      func(w *world) { allocate(w, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0) },
		"a filled hole":   func(w *world) { w.write("/song", 2*piece, []byte("new tags")) },
		"in a lost piece": func(w *world) { w.write("/song", piece, random(wal.BlockSize)) },
	} {
		for _, isRepaired := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				w := newWorld(t)
				data := append(w.create("/song", 2*piece), make([]byte, piece)...)
				w.set("/song", fs.SetAttr{Size: new(uint64(3 * piece))})
				mtime := w.stat("/song").Mtime
				w.backUp()
				w.lose("/song", 1)
				if isRepaired {
					w.repair()
				}
				change(w)
				if !isRepaired {
					w.set("/song", fs.SetAttr{Mtime: &mtime})
				}
				if f := w.restore(lost.Beside, 1); f.Refilled > 0 {
					t.Errorf("%+v", f)
				}
				w.wantFile("/song.backup-1", data)
			})
		}
	}
}

// A check tries the blocks of only so many pieces.
func TestDamagedPiecesBeyondTheRepairsAreCompared(t *testing.T) {
	for outcome, block := range map[lost.Outcome][]byte{lost.Restored: nil, lost.Beside: random(wal.BlockSize)} {
		w := newWorld(t)
		w.create("/song", piece)
		mtime := w.stat("/song").Mtime
		w.backUp()
		w.lose("/song", 0)
		w.write("/song", 5*wal.BlockSize, block)
		w.set("/song", fs.SetAttr{Mtime: &mtime})
		into := w.target()
		into.Repairs = nil
		files, err := w.run(into, false)
		w.wantOne(files, err, outcome, 1)
	}
}

func TestZeroedFileWithoutRoomStaysAsItIs(t *testing.T) {
	w := newSmallWorld(t)
	w.create("/film", 2*piece)
	w.backUp()
	w.lose("/film", 0, 1)
	w.repair()
	w.fillUp()
	if f := w.restore(lost.Lost, 0); f.Refilled > 0 || !strings.Contains(f.Reason, "make room") {
		t.Errorf("%+v", f)
	}
}

func TestWriteBetweenTwoLossesIsNotUndone(t *testing.T) {
	w := newWorld(t)
	w.create("/film", 2*piece)
	w.backUp()
	w.lose("/film", 0)
	w.repair()
	w.write("/film", piece, random(piece))
	w.lose("/film", 1)
	w.restore(lost.Beside, 1)
	w.wantStillLost("/film", 1)
}

func TestProgramWritesDuringTheRestore(t *testing.T) {
	w := newWorld(t)
	data, written := w.create("/db", 4*piece), random(piece)
	w.backUp()
	w.lose("/db", 0, 2)
	w.atRead(2, 1, func() error {
		w.write("/db", 2*piece, written)
		return nil
	})
	if f := w.restore(lost.Beside, 1); f.Refilled != piece {
		t.Errorf("%+v", f)
	}
	w.wantFile("/db", slices.Concat(data[:2*piece], written, data[3*piece:]))
	w.wantFile("/db.backup-1", data)
}

func TestRenameDuringTheRestore(t *testing.T) {
	w := newWorld(t)
	data := w.create("/film", 4*piece)
	w.backUp()
	w.lose("/film", 0, 2)
	w.atRead(2, 1, func() error {
		w.rename("/film", "/movie")
		return nil
	})
	if f := w.restore(lost.Restored, 1); f.Refilled != 2*piece {
		t.Errorf("%+v", f)
	}
	w.wantFile("/movie", data)
}

func TestRemovalDuringTheRestore(t *testing.T) {
	w := newWorld(t)
	w.create("/film", piece)
	w.backUp()
	w.lose("/film", 0)
	w.atRead(0, 1, func() error { return w.files.Unlink(ctx, root, fs.RootIno, "film") })
	w.restore(lost.Removed, 0)
}

func TestSecondRunContinues(t *testing.T) {
	w := newWorld(t)
	first, second := w.create("/first", piece), w.create("/second", 4*piece)
	w.backUp()
	w.lose("/first", 0)
	w.lose("/second", 0, 2)
	w.atRead(2, 1, func() error { return errors.New(errors.KindNoSpace, "the target is gone") })
	files, err := w.run(w.target(), false)
	expect.Error(t, err, errors.KindNoSpace, "the target is gone")
	if files[0].Outcome != lost.Restored || files[1].Outcome != lost.Lost || files[1].Refilled != piece {
		t.Fatalf("%+v", files)
	}
	read := w.countReads()
	if w.restore(lost.Restored, 1); *read != 64 {
		t.Errorf("the second run has read %d blocks", *read)
	}
	w.wantFile("/first", first)
	w.wantFile("/second", second)
}

func TestInterruptedRestoreOfAZeroedFileStaysListed(t *testing.T) {
	w := newWorld(t)
	data := w.create("/film", 4*piece)
	mtime := w.stat("/film").Mtime
	w.backUp()
	w.lose("/film", 0, 2)
	w.repair()
	w.atRead(2, 2, func() error { return errors.Of(errors.KindUnavailable) }) // the first read is the comparison
	if files, err := w.run(w.target(), false); err == nil || files[0].Refilled != piece {
		t.Fatalf("%+v, %v", files, err)
	}
	if w.stat("/film").Mtime.Equal(mtime) {
		t.Error("a file with holes has the mtime of the original")
	}
	w.restore(lost.Restored, 1)
	w.wantFile("/film", data)
}

func TestLargeFileIsReadOnceFromTheBackup(t *testing.T) {
	const pieces = 65
	w := newWorld(t)
	data := w.create("/film", pieces*piece)
	w.backUp()
	w.lose("/film", 1, 2, pieces-1)
	w.repair()
	read := w.countReads()
	if w.restore(lost.Restored, 1); *read != pieces*64 {
		t.Errorf("%d blocks were read", *read)
	}
	w.wantFile("/film", data)
}

func TestDryRunChangesNothing(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"/zeroed", "/changed", "/unchanged"} {
		w.create(name, 2*piece)
	}
	w.backUp()
	w.lose("/zeroed", 0)
	w.repair()
	w.write("/changed", 0, []byte("new"))
	w.lose("/changed", 1)
	w.lose("/unchanged", 1)
	read, into := w.countReads(), w.target()
	files, err := w.run(into, true)
	must(t, err)
	if files[0].Outcome != lost.Restored || files[1].Copy != "/changed.backup-1" || files[2].Outcome != lost.Restored {
		t.Errorf("%+v", files)
	}
	must(t, into.Files.SyncAll(ctx))
	if losses, names := w.check().Losses, w.names("/"); len(losses) != 3 || len(names) != 4 || *read > 0 {
		t.Errorf("losses %v, names %q, %d blocks read", losses, names, *read)
	}
}

func TestLossesThatNeedAnotherCommand(t *testing.T) {
	w := newWorld(t)
	w.create("/film", 2*piece)
	w.backUp()
	w.lose("/film", 0)
	for kind, advice := range map[fsck.Kind]string{fsck.UnreachableData: "disk forget", fsck.BadMap: "fsck --repair"} {
		into := w.target()
		into.Losses = append(into.Losses, fsck.Loss{Kind: kind, Ino: into.Losses[0].Ino})
		files, err := w.run(into, false)
		expect.Match(t, advice, w.wantOne(files, err, lost.Lost, 0).Reason)
	}
	w.wantStillLost("/film", 0)
}

func TestReadableRemainsGetANewSlot(t *testing.T) {
	w := newWorld(t)
	w.backUp()
	data := w.create("/film", piece+1)
	before, into, ino := w.pooled("/film", 1), w.target(), uint64(w.stat("/film").Ino)
	into.Losses = []fsck.Loss{{Kind: fsck.LastShards, Ino: ino,
		Blocks: []wal.Span{{VDisk: ino, Block: 64, Count: 1}}}}
	files, err := w.run(into, false)
	w.wantOne(files, err, lost.Rewritten, 0)
	w.disk.Pool().Lose(before)
	w.wantFile("/film", data)
}
