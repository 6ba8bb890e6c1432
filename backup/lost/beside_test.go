package lost_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"dfs/backup/lost"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

// changeAndLose makes a file that needs its old version beside it, and returns that version.
func (w *world) changeAndLose(p string) (old []byte) {
	old = w.create(p, 2*piece+7)
	w.backUp()
	w.write(p, 0, []byte("new"))
	w.lose(p, 1)
	return old
}

func TestChangedFileGetsTheOldVersionBesideIt(t *testing.T) {
	inBothFormats(t, func(w *world) {
		w.create("/report.odt", piece)
		w.backUp()
		must(w, w.files.SetXattr(ctx, root, w.stat("/report.odt").Ino, "user.tag", random(9000), 0))
		old := w.changeAndLose("/report.odt")
		w.set("/report.odt", fs.SetAttr{UID: new(uint32(7)), GID: new(uint32(8)), Mode: new(uint32(0o4700))})
		for range 2 {
			if f := w.restore(lost.Beside, 2); f.Copy != "/report.backup-2.odt" || !strings.Contains(f.Reason, "changed") {
				w.Errorf("%+v", f)
			}
		}
		w.wantFile("/report.backup-2.odt", old)
		w.wantAt("/report.odt", 0, []byte("new"))
		w.wantStillLost("/report.odt", 1)
		a := w.stat("/report.backup-2.odt")
		tag, err := w.files.GetXattr(ctx, root, a.Ino, "user.tag")
		if a.UID != 7 || a.GID != 8 || a.Mode&0o7777 != 0o700 || err != nil || len(tag) != 9000 || len(w.names("/")) != 2 {
			w.Errorf("%+v, %v, names %q", a, err, w.names("/"))
		}
	})
}

func TestOldVersionsOfAnySize(t *testing.T) {
	for _, size := range []int{0, 100, wal.BlockSize + 1} {
		w := newWorld(t)
		old := w.create("/log", size)
		w.backUp()
		w.create("/log", piece)
		w.lose("/log", 0)
		w.wantFile(w.restore(lost.Beside, 1).Copy, old)
	}
}

func TestCopyInheritsNoACL(t *testing.T) {
	w := newWorld(t)
	w.changeAndLose("/diary")
	acl := layout.ACL{{Tag: layout.ACLUserObj, Perm: 7}, {Tag: layout.ACLUser, Perm: 7, ID: 1234},
		{Tag: layout.ACLGroupObj}, {Tag: layout.ACLMask, Perm: 7}, {Tag: layout.ACLOther}}
	must(t, w.files.SetXattr(ctx, root, fs.RootIno, layout.XattrACLDefault, acl.Encode(), 0))
	_, err := w.files.GetXattr(ctx, root, w.stat(w.restore(lost.Beside, 1).Copy).Ino, layout.XattrACLAccess)
	if !errors.Is(err, errors.KindNoAttr) {
		t.Errorf("the copy's ACL: %v", err)
	}
}

func TestNamesOfCopies(t *testing.T) {
	for name, want := range map[string]string{
		".profile":                        ".profile.backup-1",
		"v1.0 of the long report":         "v1.0 of the long report.backup-1",
		"\xff\x1b.txt":                    "\xff\x1b.backup-1.txt",
		strings.Repeat("ä", 125) + ".jpg": strings.Repeat("ä", 121) + ".backup-1.jpg",
		"taken.txt":                       "taken.backup-1-2.txt",
	} {
		w := newWorld(t)
		theirs := w.create("/taken.backup-1.txt", 2*piece+7)
		old := w.changeAndLose("/" + name)
		w.restore(lost.Beside, 1)
		w.wantFile("/"+want, old)
		w.wantFile("/taken.backup-1.txt", theirs)
	}
}

func TestDamagedCopyIsNotTakenForTheOldVersion(t *testing.T) {
	w := newWorld(t)
	old := w.changeAndLose("/film")
	w.lose(w.restore(lost.Beside, 1).Copy, 0)
	files, err := w.run(w.target(), false)
	must(t, err)
	w.wantFile(files[0].Copy, old)
}

func TestCopyFollowsARenameAfterTheCheck(t *testing.T) {
	w := newWorld(t)
	w.mkdir("/a")
	old := w.changeAndLose("/a/film")
	into := w.target()
	w.rename("/a", "/b")
	w.mkdir("/a")
	w.create("/a/film", 1)
	files, err := w.run(into, false)
	if f := w.wantOne(files, err, lost.Beside, 1); f.Path != "/b/film" {
		t.Errorf("%+v", f)
	}
	w.wantFile("/b/film.backup-1", old)
}

func TestFileThatWasSavedByARename(t *testing.T) {
	w := newWorld(t)
	w.mkdir("/a")
	old := w.create("/a/thesis", piece)
	w.backUp()
	w.rename("/a", "/b")
	w.create("/b/thesis.tmp", piece)
	w.rename("/b/thesis.tmp", "/b/thesis")
	w.lose("/b/thesis", 0)
	w.set("/b/thesis", fs.SetAttr{UID: new(uint32(7))})
	expect.Match(t, "in no backup", w.restore(lost.Lost, 0).Reason)
	w.set("/b/thesis", fs.SetAttr{UID: new(uint32(0))})
	expect.Match(t, "replaced", w.restore(lost.Beside, 1).Reason)
	w.wantFile("/b/thesis.backup-1", old)
}

func newSmallWorld(t *testing.T) *world {
	disk := fstest.NewDisk(400)
	disk.EnablePool(4 * 64)
	return start(&world{T: t, id: "one", disk: disk, dir: t.TempDir()})
}

// fillUp leaves room for less than two pieces.
func (w *world) fillUp() {
	w.mkdir("/filler")
	for i := 0; expect.Value(w.files.StatFS(ctx)).Avail >= 100; i++ {
		w.create(fmt.Sprint("/filler/", i), 10*wal.BlockSize)
		must(w, w.files.SyncAll(ctx))
	}
}

func TestCopyThatDoesNotFitLeavesNothing(t *testing.T) {
	w := newSmallWorld(t)
	w.changeAndLose("/film")
	w.fillUp()
	read := w.countReads()
	expect.Match(t, "does not fit.*make room", w.restore(lost.Lost, 0).Reason)
	if names := w.names("/"); !slices.Equal(names, []string{"filler", "film"}) || *read > 0 {
		t.Errorf("names %q, %d blocks read", names, *read)
	}
}

func TestPrivateOldVersionStaysPrivate(t *testing.T) {
	w := newWorld(t)
	w.create("/report", piece)
	w.set("/report", fs.SetAttr{UID: new(uint32(7)), Mode: new(uint32(0o600))})
	w.changeAndLose("/report")
	w.set("/report", fs.SetAttr{UID: new(uint32(8)), Mode: new(uint32(0o644))})
	for range 2 {
		if a := w.stat(w.restore(lost.Beside, 1).Copy); a.UID != 7 || a.Mode&0o777 != 0o600 || len(w.names("/")) != 2 {
			t.Errorf("the copy has %+v, among %q", a, w.names("/"))
		}
	}
}
