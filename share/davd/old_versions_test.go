package davd

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"dfs/posixclient"
	"dfs/share"
	"dfs/tests/support/accounttest"
)

// wantAccess compares what decides who reads a file on a mount.
func (h *household) wantAccess(t *testing.T, name string, owner visitor, mode os.FileMode) {
	t.Helper()
	info, err := h.Homes.Lstat(name)
	must(t, err)
	if !owner.Owns(info) || info.Mode() != mode {
		stat, _ := posixclient.StatOf(info)
		t.Errorf("%s has the uid %d and the mode %v, want %s's with %v", name, stat.UID, info.Mode(), owner.Account, mode)
	}
}

// onlyEntry returns the path and the id of the one entry in the shared folder's trash.
func (h *household) onlyEntry(v visitor) (string, trashed) {
	v.Helper()
	dir := v.trashDir("/shared") + "/files"
	entries, err := h.Homes.ReadDir(dir)
	if err != nil || len(entries) != 1 {
		v.Fatalf("the trash has %v, %v", entries, err)
	}
	return path.Join(dir, entries[0].Name()), trashed{Top: "shared", ID: idOfKey(entries[0].Name())}
}

func TestOldVersionsArePrivate(t *testing.T) {
	t.Parallel()
	h := startHousehold(t, "anna", "ben", "carl")
	t.Run("each way", h.testEachOldVersionIsSealed)
	t.Run("undo", h.testUndoOpensAnOldVersion)
	t.Run("unsealed entries", h.testAChoreSealsEntries)
}

func (h *household) testEachOldVersionIsSealed(t *testing.T) {
	anna, carl := h.visit(t, "anna"), h.visit(t, "carl")
	must(t, anna.Files.Mkdir("/shared/limited", 0o700))
	h.limit(t, "/shared/limited")
	for _, by := range []visitor{anna, h.visit(t, "ben")} {
		for _, name := range []string{"/shared/letter", "/shared/limited/letter"} {
			for line, status := range map[string]int{
				"PUT $": http.StatusCreated, "PUT $?trash": http.StatusCreated, "DELETE $": http.StatusNoContent,
			} {
				accounttest.Write(t, anna.Files, name)
				must(t, h.Homes.Chmod(name, 0o664))
				by.send(status, strings.Replace(line, "$", name, 1), "")
				entry, id := h.onlyEntry(anna)
				h.wantAccess(t, entry, anna, 0o600)
				carl.send(http.StatusForbidden, "POST /shared/?restore="+id.ID, "")
				must(t, h.Homes.RemoveAll(name))
				anna.wantRestored(id, name)
				h.wantAccess(t, name, anna, 0o664)
				carl.wantContent(name, name)
			}
		}
	}
}

func (h *household) testUndoOpensAnOldVersion(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	accounttest.Write(t, anna.Files, "/shared/card")
	top, id, _ := strings.Cut(ben.send(http.StatusCreated, "PUT /shared/card?trash", "new").Header().Get(trashedHeader), "/")
	must(t, h.Homes.Unlink("/shared/card"))
	ben.wantRestored(trashed{Top: top, ID: id}, "/shared/card")
	h.wantAccess(t, "/shared/card", anna, 0o660)
}

// Release 0.9 leaves such entries, and so does a crash. An upload over SFTP has made the copy.
func (h *household) testAChoreSealsEntries(t *testing.T) {
	anna, ben, carl := h.visit(t, "anna"), h.visit(t, "ben"), h.visit(t, "carl")
	files := anna.trashDir("/shared") + "/files/"
	moved, copied, linked := "moved"+anna.OwnMark(), "copied"+anna.OwnMark(), "linked"+anna.OwnMark()
	forStranger := fmt.Sprint("stranger", share.ViewerMark, 1000)
	accounttest.Write(t, anna.Files, files+moved, files+linked, files+"for all")
	accounttest.Write(t, ben.Files, files+copied, files+forStranger)
	must(t, anna.Files.Link(files+linked, "/shared/in use"))
	for _, v := range []visitor{carl, ben} {
		h.share.expire(t.Context(), v.User, time.Now())
	}
	h.wantAccess(t, files+moved, anna, 0o600)
	h.wantAccess(t, files+copied, anna, 0o600)
	h.wantAccess(t, files+forStranger, ben, 0o600)
	h.wantAccess(t, files+"for all", anna, 0o660)
	h.wantAccess(t, "/shared/in use", anna, 0o660)
	carl.send(http.StatusForbidden, "POST /shared/?restore="+idOfKey(moved), "")
	anna.wantRestored(trashed{Top: "shared", ID: idOfKey(copied)}, "/shared/copied")
	h.wantAccess(t, "/shared/copied", anna, 0o660)
}
