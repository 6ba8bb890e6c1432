package davd

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/auth/account"
	"dfs/share"
	"dfs/share/trash"
	"dfs/tests/support/accounttest"
)

// ageTrash lets the node's times say that all entries of a trash are due.
func (h *household) ageTrash(t *testing.T, dir string) {
	t.Helper()
	h.Age(t, dir, trash.Life+time.Minute)
}

func (h *household) testAShareWithAWrongClock(t *testing.T, v visitor) {
	ben, nextYear := h.visit(t, "ben"), time.Now().AddDate(1, 0, 0)
	accounttest.Write(t, v.Files, "/shared/clock")
	v.trash("/shared/clock")
	h.share.expire(t.Context(), ben.User, nextYear)
	v.wantTrash("/shared", "/shared/clock")
	h.ageTrash(t, v.trashDir("/shared"))
	h.share.expire(t.Context(), ben.User, time.Now())
	v.wantTrash("/shared", "/shared/clock")
	h.share.expire(t.Context(), ben.User, nextYear)
	v.wantTrash("/shared")
	must(t, h.Homes.RemoveAll(v.trashDir("/shared")))
}

func (h *household) testRestoresStayPrivate(t *testing.T, v visitor) {
	const closed = "/shared/closed"
	accounttest.Write(t, v.Files, closed+"/a", closed+"/sub/b", closed+"/c")
	must(t, h.Homes.Chmod(closed, 0o750))
	must(t, h.Homes.Chmod(closed+"/a", 0o600))
	a, b, c := v.trash(closed+"/a"), v.trash(closed+"/sub/b"), v.trash(closed+"/c")
	v.wantRestored(a, closed+"/a")
	h.visit(t, "ben").send(http.StatusForbidden, "GET "+closed+"/a", "")
	must(t, v.Files.Rmdir(closed+"/sub"))
	must(t, h.Homes.Chmod(closed, 0o700))
	v.wantRestored(b, closed+"/sub/b")
	must(t, h.Homes.RemoveAll(closed))
	v.wantRestored(c, "/private1/c")
	must(t, h.Homes.RemoveAll(closed))
}

func (h *household) testRestoresTakeOnlyEntries(t *testing.T, v visitor) {
	ben := h.visit(t, "ben")
	dir := ben.trashDir("/shared")
	accounttest.Write(t, v.Files, "/shared/letters/key")
	must(t, h.Homes.Chmod("/shared/letters", 0o700))
	accounttest.Write(t, ben.Files, dir+"/letters/key")
	must(t, ben.Files.Symlink("/letters", dir+"/files")) // leads to one directory in the trash, and to another outside
	v.send(http.StatusNotFound, "POST /shared/?restore="+idOfKey("key"), "")
	h.WantNames(t, "/shared/letters", "key")
	for _, name := range []string{dir, "/shared/letters", "/shared/key"} {
		must(t, h.Homes.RemoveAll(name))
	}
}

func (h *household) testWhatCannotBePurged(t *testing.T, v visitor) {
	dir := v.trashDir("/stuck1")
	accounttest.Write(t, v.Files, dir+"/files/.dfs-purging-interrupted/a", dir+"/files/A/a", dir+"/files/z")
	accounttest.Write(t, h.Homes, dir+"/files/.dfs-purging-interrupted/of root/b", dir+"/files/A/sticky/of root")
	must(t, h.Homes.Chmod(dir+"/files/A/sticky", os.ModeSticky|os.ModePerm))
	h.ageTrash(t, dir)
	if err := expireTrash(t.Context(), v.User, time.Now()); !errors.Is(err, syscall.EACCES) {
		t.Errorf("the expiry returns %v, want EACCES", err)
	}
	h.WantNames(t, dir+"/files", "A interrupted z")
	h.WantNames(t, dir+"/files/interrupted", "of root")
	v.send(http.StatusForbidden, "POST /stuck1/?empty", "")
	h.WantNames(t, dir+"/files", "A interrupted")
}

func (h *household) testATrashAfterChmod(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/chmod1/a")
	v.trash("/chmod1/a")
	dir := v.trashDir("/chmod1")
	must(t, v.Files.Chmod(dir, 0o755)) // as chmod -R of the home does on a mount
	v.wantTrash("/chmod1", "/chmod1/a")
	info, err := v.Files.Lstat(dir)
	must(t, err)
	if info.Mode().Perm() != 0o700 {
		t.Errorf("the trash has the mode %v", info.Mode())
	}
}

func (h *household) testOtherTrashesAreListed(t *testing.T, v visitor) {
	for _, top := range v.Tops() {
		own := v.trashDir(top)
		v.send(http.StatusCreated, "MKCOL "+top+"/.Trash-1000", "")
		listing := v.send(http.StatusOK, "GET "+top+"/?list", "").Body.String()
		if !strings.Contains(listing, ".Trash-1000") || strings.Count(listing, ".Trash-") != 1 {
			t.Errorf("%s lists %s", top, listing)
		}
		must(t, v.Files.Rmdir(top+"/.Trash-1000"))
		must(t, h.Homes.RemoveAll(own))
	}
}

// A replacement that has failed may have taken effect.
func (h *household) testUndoAfterAReplacement(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/effect1/a", "/effect1/new")
	bin, err := trash.For(v.User, "/effect1/a")
	must(t, err)
	_, undo, err := bin.Keep(t.Context(), "/effect1/a")
	must(t, err)
	must(t, v.Files.Rename("/effect1/new", "/effect1/a"))
	must(t, undo())
	v.wantTrash("/effect1", "/effect1/a")
}

// limit gives a directory a quota of its own, so that a folder's move into it or out of it copies.
func (h *household) limit(t *testing.T, dir string) {
	t.Helper()
	_, err := h.Admin.SetQuota(t.Context(), account.Root+dir, admin.QuotaLimits{Files: new(uint64(100))})
	must(t, err)
}

// The nodes open to the household whatever an account creates in the shared folder.
func (h *household) testCopiesStayPrivate(t *testing.T, v visitor) {
	const dir = "/shared/border"
	ben := h.visit(t, "ben")
	accounttest.Write(t, v.Files, dir+"/early/a", dir+"/private/a", dir+"/mixed/private/a", dir+"/letters/file", dir+"/open/a",
		dir+"/closed/inner/a")
	for _, name := range []string{"early", "private", "mixed/private", "letters/file", "closed", "closed/inner"} {
		must(t, h.Homes.Chmod(dir+"/"+name, 0o700))
	}
	early := v.trash(dir + "/early")
	h.limit(t, dir)
	v.wantRestored(early, "/shared/early")
	ben.send(http.StatusForbidden, "GET /shared/early/a", "")

	private, open := v.trash(dir+"/private"), v.trash(dir+"/open")
	v.trash(dir + "/mixed")
	v.trash(dir + "/letters")
	ben.wantTrash("/shared", dir+"/open")
	v.wantTrash("/copies1", dir+"/letters", dir+"/mixed", dir+"/private")
	ben.wantRestored(open, dir+"/open")
	v.wantRestored(private, "/copies1/private")
	v.wantContent("/copies1/private/a", dir+"/private/a")

	v.wantRestored(v.trash(dir+"/closed/inner"), dir+"/closed/inner") // nobody else can enter that folder
	must(t, h.Homes.Chmod(dir+"/closed", 0o750))
	must(t, h.Homes.Chmod(dir+"/closed/inner", 0o700))
	v.wantRestored(v.trash(dir+"/closed/inner"), "/copies1/inner")
	for _, name := range []string{dir, "/shared/early", v.trashDir("/shared")} {
		must(t, h.Homes.RemoveAll(name))
	}
}

// Nobody may restore the rest of a folder whose purge was interrupted.
func (h *household) testThePurgeMark(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/mark1/folder/a")
	entry := v.trash("/mark1/folder")
	bin, err := trash.Open(v.User, "/mark1")
	must(t, err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := bin.Empty(ended); !errors.Is(err, context.Canceled) {
		t.Fatalf("the purge was not interrupted: %v", err)
	}
	v.wantTrash("/mark1")
	v.send(http.StatusNotFound, "POST /mark1/?restore="+entry.ID, "")
	h.share.expire(t.Context(), v.User, time.Now())
	h.WantNames(t, bin.Path()+"/files", "")
	h.WantNames(t, bin.Path()+"/info", "")
}

// A move into the trash that fails may have made the entry.
func (h *household) testAnEntryKeepsItsOrigin(t *testing.T, v visitor) {
	const dir = "/origin1/limited"
	accounttest.Write(t, v.Files, dir+"/folder/a")
	accounttest.Write(t, h.Homes, dir+"/folder/sticky/of root")
	must(t, h.Homes.Chmod(dir+"/folder/sticky", os.ModeSticky|os.ModePerm))
	must(t, h.Homes.Chmod(dir+"/folder/sticky/of root", 0o644))
	h.limit(t, dir)
	text := v.send(http.StatusConflict, "POST "+dir+"/folder?trash", "").Body.String()
	if !strings.Contains(text, share.ErrSourceRemains.Error()) {
		t.Errorf("the refusal is %q", text)
	}
	v.wantTrash("/origin1", dir+"/folder")
}

// The expiry may run as the owner of a folder that the deleting account could not empty.
func (h *household) testProtectedFolders(t *testing.T, v visitor) {
	const trip = "/shared/journey"
	ben := h.visit(t, "ben")
	must(t, v.Files.MkdirAll(v.trashDir("/shared")+"/info", 0o700))
	for _, mode := range []os.FileMode{0o700, 0o750, os.ModeSticky | 0o770} {
		accounttest.Write(t, v.Files, trip+"/day/private/a")
		must(t, h.Homes.Chmod(trip+"/day/private", mode))
		ben.send(http.StatusForbidden, "POST "+trip+"?trash", "")
		h.ageTrash(t, v.trashDir("/shared"))
		h.share.expire(t.Context(), v.User, time.Now().AddDate(1, 0, 0))
		v.wantContent(trip+"/day/private/a", trip+"/day/private/a")
		v.trash(trip)
	}
	accounttest.Write(t, v.Files, trip+"/open/a")
	accounttest.Write(t, ben.Files, trip+"/read-only/a")
	must(t, h.Homes.Chmod(trip+"/read-only", 0o500))
	ben.send(http.StatusNoContent, "POST /shared/?purge="+ben.trash(trip).ID, "")
	must(t, h.Homes.RemoveAll(v.trashDir("/shared")))
}

// A missing folder may have been all that kept others from a file.
func (h *household) testRemadeFolders(t *testing.T, v visitor) {
	for dir, restored := range map[string]string{"/shared/readable": "/remade1/b", "/remade1": "/remade1/sub/deep/b"} {
		name := dir + "/sub/deep/b"
		accounttest.Write(t, v.Files, name)
		must(t, h.Homes.Chmod(dir, 0o755))
		must(t, h.Homes.Chmod(dir+"/sub", 0o700))
		must(t, h.Homes.Chmod(name, 0o664))
		entry := v.trash(name)
		v.trash(dir + "/sub")
		v.wantRestored(entry, restored)
		if _, err := h.visit(t, "ben").Files.ReadFile(name); err == nil {
			t.Errorf("ben can read %s", name)
		}
		must(t, h.Homes.Chmod(dir, 0o700))
	}
	must(t, h.Homes.RemoveAll("/shared/readable"))
}

// A share that dies while it copies a folder into the trash leaves the move's temporary directory.
func (h *household) testAPartialCopy(t *testing.T, v visitor) {
	files := v.trashDir("/partial1") + "/files"
	accounttest.Write(t, v.Files, files+"/.dfs-move-DEAD/folder/a", files+"/.dfs-move-RUNNING/folder/a")
	h.Age(t, files, 25*time.Hour)
	accounttest.Write(t, v.Files, files+"/.dfs-move-RUNNING/folder/b") // the copy began 25 hours ago
	v.wantTrash("/partial1")
	h.share.expire(t.Context(), v.User, time.Now().AddDate(1, 0, 0)) // only the share's clock is ahead
	h.WantNames(t, files, ".dfs-move-RUNNING")
	v.send(http.StatusBadRequest, "POST /partial1/?restore="+idOfKey(".dfs-move-RUNNING"), "")
	v.send(http.StatusNoContent, "POST /partial1/?empty", "")
	h.WantNames(t, files, "")
}
