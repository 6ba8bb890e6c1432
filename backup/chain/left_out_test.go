package chain

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"dfs/backup/extract"
	"dfs/backup/repo/format"
	"dfs/backup/repo/save"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/leaveout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
	"dfs/wal"
)

var film, photo, subtitles = random(1, 8<<20), random(2, 300<<10), random(3, 20<<10)

func wantEqual[T any](t *testing.T, want, got T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func homeWithFilm(w *world) *home {
	h := newHome(w, "/films", "/photos")
	h.files.write("/films/a.mkv", 0, film)
	h.files.write("/films/a.srt", 0, subtitles)
	h.files.write("/photos/a.jpg", 0, photo)
	return h
}

var (
	withoutFilm = tree{"/films/a.mkv": nil, "/films/a.srt": subtitles, "/photos/a.jpg": photo}
	withFilm    = tree{"/films/a.mkv": film, "/films/a.srt": subtitles, "/photos/a.jpg": photo}
)

func TestLeftOutFilmNeedsNoRoom(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, w *world) {
		h := homeWithFilm(w)
		want := leaveout.Totals{Files: 1, Bytes: uint64(len(film))}
		wantEqual(t, want, h.save("/films").LeftOut.Totals)
		if size := h.storedBytes(); size > 400<<10 {
			t.Errorf("the repository has %d bytes", size)
		}
		const oneMiB = 256
		h.wantRestore(newWorld(t, oneMiB), h.newest(), withoutFilm)
		wantEqual(t, want, h.restoreInto(newWorld(t, oneMiB), h.newest()).LeftOut)
	})
}

func TestListChangesForTheSameSnapshot(t *testing.T) {
	h := homeWithFilm(pooledWorld(t, roomy))
	must(t, h.create(ctx, "night"))
	for _, want := range []tree{withoutFilm, withFilm, withoutFilm} {
		o := save.Options{Snapshot: "night", LeaveNothingOut: true}
		if want["/films/a.mkv"] == nil {
			o = save.Options{Snapshot: "night", LeaveOut: []string{"/films"}}
		}
		expect.Value(h.trySave(o))
		h.wantRestore(newWorld(t, roomy), h.newest(), want)
	}
}

func TestForgottenListIsRefused(t *testing.T) {
	h := homeWithFilm(newWorld(t, roomy))
	h.save("/films")
	_, err := h.trySave(save.Options{})
	wantError(t, err, errors.KindInvalid, "backup 1 leaves out 1 file")
	h.save()
	expect.Value(h.trySave(save.Options{}))
}

func TestPathThatIsNoFolderLeavesNothingOut(t *testing.T) {
	h := homeWithFilm(newWorld(t, roomy))
	h.save("/films")
	h.files.rename("/films", "/movies")
	wantEqual(t, []string{"/films"}, h.save("/films").LeftOut.Missing)
	h.wantNotice(`"/films", because it does not exist`)
	h.wantBackup(h.newest(), tree{"/movies/a.mkv": film})

	h.files.rename("/movies/a.mkv", "/films")
	expect.Value(h.files.Symlink(ctx, root, fs.RootIno, "link", "photos"))
	list := []string{"/films", "/films/below", "/link", "/" + strings.Repeat("x", 300)}
	wantEqual(t, list, h.save(list...).LeftOut.Missing)
	h.wantNotice(`"/link", because it is not a folder`)
	h.wantBackup(h.newest(), tree{"/films": film, "/photos/a.jpg": photo})
}

func TestDeletedFilmThatIsOpenStaysLeftOut(t *testing.T) {
	h := homeWithFilm(newWorld(t, roomy))
	h.save("/films")
	h.files.openFile("/films/a.mkv")
	h.files.unlink("/films/a.mkv")
	wantEqual(t, uint64(1), h.save("/films").LeftOut.Files)
	restored := newWorld(t, roomy)
	h.restoreInto(restored, h.newest())
	restored.check()
	restored.disk.Each(func(a wal.Addr, _ []byte) {
		if layout.KindOfVDisk(a.VDisk) == layout.VDiskOrphans {
			t.Error("the restored cluster has a list of orphans")
		}
	})
}

func TestLostDataOfALeftOutFilmDoesNotMatter(t *testing.T) {
	h := homeWithFilm(pooledWorld(t, roomy))
	h.files.toPool("/films/a.mkv", false)
	must(t, h.files.SyncAll(ctx))
	piece := slot.Owner{Ino: uint64(h.files.ino("/films/a.mkv")), Piece: 1}
	page := filemap.PageOf(piece).Addr
	h.disk.Pool().Lose(expect.Value(filemap.Get(h.disk.Block(page), piece)).Ref)
	if !h.save().Incomplete {
		t.Fatal("a backup with the damaged film is complete")
	}
	if h.save("/films").Incomplete {
		t.Error("a backup without the damaged film is incomplete")
	}
	h.wantRestore(newWorld(t, roomy), h.newest(), withoutFilm)
	if !h.save().Incomplete {
		t.Error("the damaged film has come back unnoticed")
	}
}

// manyFilms fills a directory beyond its inode. The files are holes.
func (h *home) manyFilms(dir string) tree {
	want := tree{}
	h.files.mkdir(dir)
	for i := range 300 {
		p := fmt.Sprintf("%s/%s-%d", dir, strings.Repeat("long", 20), i)
		h.files.write(p, 0, subtitles[:9])
		want[p] = subtitles[:9]
		if i%10 != 0 {
			h.files.set(p, fs.SetAttr{Size: new(uint64(1 << 30))})
			want[p] = nil
		}
	}
	return want
}

func TestRestoreShrinksALargeDirectory(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, into *world) {
		h := newHome(newWorld(t, roomy))
		want := h.manyFilms("/films")
		h.save("/films")
		h.wantRestore(into, h.newest(), want)
	})
}

func TestFilesBehindADamagedFolderAreBackedUp(t *testing.T) {
	h := homeWithFilm(newWorld(t, roomy))
	h.files.mkdir("/films/old")
	h.files.write("/films/old/b.mkv", 0, photo)
	hidden, folder := uint64(h.files.ino("/films/old/b.mkv")), uint64(h.files.ino("/films/old"))
	must(t, h.files.SyncAll(ctx))
	h.disk.Flip(layout.InodeAddr(folder))
	h.save("/films")
	h.wantNotice(`the folder "/films/old" is damaged`)
	if left := h.newest().LeftOut; left.Has(hidden) || len(left.Inodes) != 1 {
		t.Errorf("left out: %v", left.Inodes)
	}
}

func TestRestoreRemovesTheInodesOfADamagedDirectory(t *testing.T) {
	h := newHome(newWorld(t, roomy))
	h.manyFilms("/films")
	h.save("/films")
	left := h.newest().LeftOut
	h.disk.Flip(wal.Addr{VDisk: uint64(h.files.ino("/films")), Block: 1})
	h.save("/films")
	damaged := h.newest()
	damaged.LeftOut = left
	restored := newWorld(t, roomy)
	h.restoreInto(restored, damaged)
	restored.wantNotice(`"/films" is damaged, and may still name files`)
	if slices.ContainsFunc(left.Inodes, func(ino uint64) bool { return restored.disk.Block(layout.InodeAddr(ino)) != nil }) {
		t.Error("a file that was left out would read as zeros")
	}
}

func TestExtractSkipsLeftOutFiles(t *testing.T) {
	h := homeWithFilm(newWorld(t, roomy))
	h.save("/films")
	image, dest := h.reader().Image(h.newest()), t.TempDir()
	_, err := extract.Run(ctx, image, "/films/a.mkv", dest, h.reporter())
	wantError(t, err, errors.KindNotExist, "because of --leave-out")
	result := expect.Value(extract.Run(ctx, image, "/films", dest, h.reporter()))
	wantEqual(t, leaveout.Totals{Files: 1, Bytes: uint64(len(film))}, result.LeftOut)
	h.wantNotice(`"films/a.mkv" is not extracted`)
	wantEqual(t, 1, len(expect.Value(os.ReadDir(dest))))
	wantEqual(t, []string{filepath.Join(dest, "films/a.srt")}, expect.Value(filepath.Glob(dest+"/films/*")))
}

func TestLeavingOutFreesWhatAFailedRunHasUploaded(t *testing.T) {
	for _, packs := range []int{1, 6} { // before the first note, and after it
		h := newHome(newWorld(t, roomy), "/films", "/photos")
		h.files.write("/photos/a.jpg", 0, photo)
		if packs > 1 {
			h.save()
		}
		h.files.write("/films/a.mkv", 0, film)
		wantError(t, h.failSave(packs), errors.KindNoSpace, "--leave-out")
		h.save("/films")
		h.wantNotice("that an unfinished backup had uploaded")
		if size := h.storedBytes(); size > 400<<10 {
			t.Errorf("after %d packs, the repository has %d bytes", packs, size)
		}
		h.wantBackup(expect.Value(h.repo.Find(ctx, "1")), tree{"/photos/a.jpg": photo})
	}
}

func TestNothingIsFreedWhileABackupMayBeUnlisted(t *testing.T) {
	h := homeWithFilm(newWorld(t, roomy))
	h.save()
	h.files.write("/films/b.mkv", 0, film)
	wantError(t, h.failSave(6), errors.KindNoSpace, "")
	manifest := format.Name{Kind: format.KindManifest}
	must(t, h.stored.Delete(ctx, manifest.String()))
	must(t, h.stored.Delete(ctx, manifest.Copy(true).String()))
	before := h.storedBytes()
	h.save("/films")
	if after := h.storedBytes(); after < before {
		t.Errorf("the repository has shrunk from %d to %d bytes", before, after)
	}
}

func TestOnlyTheSameFilesResume(t *testing.T) {
	for _, list := range [][]string{{"/films"}, {"/films", "/photos"}, nil} {
		h := homeWithFilm(newWorld(t, roomy))
		h.files.write("/photos/b.jpg", 0, film)
		wantError(t, h.failSave(6, "/films"), errors.KindNoSpace, "")
		wantEqual(t, len(list) == 1, h.save(list...).Resumed)
		want := tree{"/films/a.mkv": film, "/photos/a.jpg": photo, "/photos/b.jpg": film}
		for p := range want {
			if slices.Contains(list, filepath.Dir(p)) {
				want[p] = nil
			}
		}
		h.wantRestore(newWorld(t, roomy), expect.Value(h.repo.Find(ctx, "1")), want)
	}
}
