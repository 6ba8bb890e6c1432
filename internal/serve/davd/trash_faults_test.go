package davd

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"dfs/internal/serve/trash"
	"dfs/internal/testing/accounttest"
)

// ageTrash lets the node's times of the info files say that their entries are due.
func (h *household) ageTrash(t *testing.T, dir string) {
	t.Helper()
	files, err := h.Homes.ReadDir(dir + "/info")
	must(t, err)
	then := time.Now().Add(-trash.Life - time.Minute)
	for _, file := range files {
		must(t, h.Homes.Chtimes(dir+"/info/"+file.Name(), then, then))
	}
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
	h.share.expire(t.Context(), v.User, time.Now())
	h.WantNames(t, dir+"/files", "A interrupted z")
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
