package davd

import (
	"encoding/json"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/auth/account"
	"dfs/share"
	"dfs/share/trash"
	"dfs/tests/support/accounttest"
)

func (h *household) testTrash(t *testing.T) {
	must(t, h.Homes.RemoveAll(h.visit(t, "ben").trashDir("/shared"))) // it has what earlier tests have replaced
	for name, test := range map[string]func(*testing.T, visitor){
		"undo": h.testUndo, "restores": h.testRestoresNeverOverwrite, "replaced": h.testReplacedFiles,
		"hidden": h.testTrashIsHidden, "shared": h.testSharedTrash, "expiry": h.testTrashExpires,
		"quota": h.testTrashAndQuota, "purges": h.testPurges, "refusals": h.testTrashRefusals,
		"clock": h.testAShareWithAWrongClock, "private": h.testRestoresStayPrivate, "entries": h.testRestoresTakeOnlyEntries,
		"stuck": h.testWhatCannotBePurged, "chmod": h.testATrashAfterChmod, "others": h.testOtherTrashesAreListed,
		"effect": h.testUndoAfterAReplacement, "copies": h.testCopiesStayPrivate, "mark": h.testThePurgeMark,
		"origin": h.testAnEntryKeepsItsOrigin, "protected": h.testProtectedFolders, "remade": h.testRemadeFolders,
		"partial": h.testAPartialCopy, "recent": h.testARecentChangeKeepsAnEntry, "during": h.testChangesDuringAnExpiry,
		"resumed": h.testChangesAfterAnInterruptedPurge, "links": h.testLinksAndClosedFoldersExpire,
		"beside": h.testAnExpiryBesideAPurge, "arriving": h.testAnUploadThatContinuesDuringItsExpiry,
		"pictures": h.testThumbnailsInTheTrash,
		"foreign":  h.testAnEntryWithAForeignFolder, "closed": h.testAChangeInAClosedFolder, "ahead": h.testAMarkFromTheFuture,
		"halfway": h.testInterruptedRemovalsAreFinished, "outside": h.testLinksOutsideTheTrash, "orphans": h.testOrphanedInfoFiles,
	} {
		t.Run(name, func(t *testing.T) {
			h.Add(t, name+"1")
			test(t, h.visit(t, name+"1"))
		})
	}
}

func decode[T any](v visitor, status int, line string) (reply T) {
	v.Helper()
	must(v.T, json.Unmarshal(v.send(status, line, "").Body.Bytes(), &reply))
	return reply
}

func (v visitor) trash(name string) trashed {
	v.Helper()
	return decode[trashed](v, http.StatusOK, "POST "+name+"?trash")
}

func (v visitor) wantRestored(entry trashed, href string) {
	v.Helper()
	if got := decode[map[string]string](v, http.StatusOK, "POST /"+entry.Top+"/?restore="+entry.ID)["href"]; got != href {
		v.Errorf("restored as %s, want %s", got, href)
	}
}

// wantTrash compares the origins of the entries, newest first.
func (v visitor) wantTrash(top string, origins ...string) trashListing {
	v.Helper()
	listing := decode[trashListing](v, http.StatusOK, "GET "+top+"/?trash")
	var got []string
	for _, e := range listing.Entries {
		got = append(got, e.Folder+e.Name)
	}
	if strings.Join(got, " ") != strings.Join(origins, " ") {
		v.Errorf("the trash of %s has %q, want %q", top, got, origins)
	}
	return listing
}

func (v visitor) trashDir(top string) string {
	v.Helper()
	dir, err := v.MakeHidden(top, share.Trash)
	must(v.T, err)
	return dir.Path()
}

func (h *household) testUndo(t *testing.T, v visitor) {
	odd := "/undo1/trip/100% \n\xff#.jpg"
	accounttest.Write(t, v.Files, odd, "/undo1/trip/day/a")
	file, folder := v.trash("/undo1/trip/100%25%20%0A%FF%23.jpg"), v.trash("/undo1/trip/day/")
	h.WantNames(t, "/undo1/trip", "")
	listing := v.wantTrash("/undo1", "/undo1/trip/day", "/undo1/trip/100%25%20%0A%FF%23.jpg")
	first := listing.Entries[0]
	if listing.Bytes != int64(len(odd+"/undo1/trip/day/a")) || !first.IsDir || first.Expires-first.Deleted != 30*24*3600 {
		t.Errorf("the listing is %+v", listing)
	}
	v.wantRestored(file, "/undo1/trip/100%25%20%0A%FF%23.jpg")
	v.wantRestored(folder, "/undo1/trip/day")
	v.wantContent(escaped(odd), odd)
	v.send(http.StatusNotFound, "POST /undo1/?restore="+file.ID, "")
	h.WantNames(t, v.trashDir("/undo1")+"/info", "")
}

func (h *household) testRestoresNeverOverwrite(t *testing.T, v visitor) {
	var entries []trashed
	for _, content := range []string{"first", "second", "third", "fourth"} {
		must(t, v.Files.MkdirAll("/restores1/a/b", 0o700))
		v.send(http.StatusCreated, "PUT /restores1/a/b/c.jpg", content)
		entries = append(entries, v.trash("/restores1/a/b/c.jpg"))
	}
	must(t, v.Files.RemoveAll("/restores1/a"))
	v.wantRestored(entries[0], "/restores1/a/b/c.jpg")
	v.wantRestored(entries[1], "/restores1/a/b/c%20%28restored%29.jpg")
	v.wantRestored(entries[2], "/restores1/a/b/c%20%28restored%202%29.jpg")
	v.wantContent("/restores1/a/b/c.jpg", "first")
	must(t, v.Files.RemoveAll("/restores1/a"))
	accounttest.Write(t, v.Files, "/restores1/a")
	v.wantRestored(entries[3], "/restores1/c.jpg")
	v.wantContent("/restores1/a", "/restores1/a")
}

func (h *household) testReplacedFiles(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/replaced1/limited/a")
	_, err := h.Admin.SetQuota(t.Context(), account.Root+"/replaced1/limited", admin.QuotaLimits{Files: new(uint64(100))})
	must(t, err)
	accounttest.Write(t, v.Files, "/replaced1/a")
	for _, name := range []string{"/replaced1/a", "/replaced1/limited/a"} { // no link crosses the border of a quota
		top, id, _ := strings.Cut(v.send(http.StatusCreated, "PUT "+name+"?trash", "new").Header().Get(trashedHeader), "/")
		v.wantContent(name, "new")
		v.wantRestored(trashed{Top: top, ID: id}, name+"%20%28restored%29")
		v.wantContent(name+"%20(restored)", name)

		bin, err := trash.For(v.User, name)
		must(t, err)
		_, undo, err := bin.Keep(t.Context(), name)
		must(t, err)
		must(t, undo())
		v.wantContent(name, "new")
	}
	v.send(http.StatusCreated, "PUT /replaced1/fresh?trash", "")
	v.send(http.StatusCreated, "PUT /replaced1/a", "from an app")
	v.send(http.StatusNoContent, "DELETE /replaced1/a", "")
	v.wantTrash("/replaced1", "/replaced1/a", "/replaced1/a")
}

func (h *household) testTrashIsHidden(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/hidden1/secret", "/hidden1/usb/.Trash-1000/old")
	must(t, h.Homes.Chmod("/hidden1", 0o755))
	must(t, v.Files.Symlink(".", "/hidden1/again"))
	entry := v.trash("/hidden1/secret")
	for _, line := range []string{"PROPFIND /hidden1/", "PROPFIND /hidden1/again/", "GET /hidden1/?list", "GET /hidden1/?zip"} {
		body := v.send(map[bool]int{true: http.StatusOK, false: http.StatusMultiStatus}[line[0] == 'G'], line, "", "Depth: 1").Body
		if strings.Contains(body.String(), v.trashDir("/hidden1")[len("/hidden1/"):]) {
			t.Errorf("%s shows the trash", line)
		}
	}
	if !strings.Contains(v.send(http.StatusOK, "GET /hidden1/usb/?list", "").Body.String(), ".Trash-1000") {
		t.Error("the copy of a drive lacks its trash")
	}
	ben := h.visit(t, "ben")
	ben.send(http.StatusNotFound, "GET /hidden1/?trash", "")
	ben.send(http.StatusNotFound, "POST /hidden1/?restore="+entry.ID, "")
	ben.send(http.StatusNotFound, "POST /hidden1/?empty", "")
	ben.send(http.StatusForbidden, "GET "+v.trashDir("/hidden1")+"/?list", "")
	v.wantTrash("/hidden1", "/hidden1/secret")
	must(t, v.Files.Chmod("/hidden1", 0o700))
}

func (h *household) testSharedTrash(t *testing.T, v visitor) {
	ben := h.visit(t, "ben")
	accounttest.Write(t, v.Files, "/shared/bin/photo", "/shared/bin/private/letter", "/shared1/diary")
	must(t, h.Homes.Chmod("/shared/bin/private", 0o700))
	photo, letter := v.trash("/shared/bin/photo"), v.trash("/shared/bin/private/letter")
	ben.wantTrash("/shared", "/shared/bin/photo")
	v.wantTrash("/shared1", "/shared/bin/private/letter")
	ben.wantRestored(photo, "/shared/bin/photo")
	v.wantRestored(letter, "/shared/bin/private/letter")

	// Whatever an info file says, an entry of the shared trash stays in the shared folder.
	dir := ben.trashDir("/shared")
	must(t, ben.Files.Symlink("/shared1", "/shared/bin/way"))
	for _, origin := range []string{"/home/shared1/planted", "bin/way/new/planted"} {
		accounttest.Write(t, ben.Files, dir+"/files/key")
		must(t, ben.Files.WriteFile(dir+"/info/key.trashinfo", []byte("Path="+origin), 0o600))
		v.wantRestored(trashed{Top: "shared", ID: idOfKey("key")}, "/shared/planted")
		must(t, ben.Files.Unlink("/shared/planted"))
	}
	must(t, h.Homes.RemoveAll(dir))
	must(t, ben.Files.Symlink("/shared1", dir))
	v.send(http.StatusConflict, "POST /shared/?empty", "")
	v.wantContent("/shared1/diary", "/shared1/diary")
	must(t, h.Homes.RemoveAll(dir))
	must(t, h.Homes.RemoveAll("/shared/bin"))
}

func (h *household) testTrashExpires(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/expiry1/folder/a", "/expiry1/b")
	v.trash("/expiry1/folder")
	v.trash("/expiry1/b")
	dir := v.trashDir("/expiry1")
	accounttest.Write(t, v.Files, dir+"/files/from a desktop", dir+"/files/.dfs-purging-X/rest")
	desktop := "[Trash Info]\r\nPath=old/report\r\nDeletionDate=2001-01-01T00:00:00\r\n"
	must(t, v.Files.WriteFile(dir+"/info/from a desktop.trashinfo", []byte(desktop), 0o600))

	h.ageTrash(t, dir)
	h.share.expire(t.Context(), v.User, time.Now().Add(trash.Life-time.Minute))
	v.wantTrash("/expiry1", "/expiry1/old/report", "/expiry1/b", "/expiry1/folder")
	h.share.expire(t.Context(), v.User, time.Now().Add(trash.Life+time.Minute))
	h.WantNames(t, dir+"/files", "from a desktop")
	h.WantNames(t, dir+"/info", "from a desktop.trashinfo")
}

func (h *household) testTrashAndQuota(t *testing.T, v visitor) {
	v.send(http.StatusCreated, "PUT /quota1/film", strings.Repeat("x", 300<<10))
	accounttest.Write(t, v.Files, "/quota1/folder/a", "/quota1/b")
	v.trash("/quota1/film")
	v.trash("/quota1/folder")
	_, err := h.Admin.SetQuota(t.Context(), account.Root+"/quota1", admin.QuotaLimits{Files: new(uint64(8))})
	must(t, err)
	for _, line := range []string{"PUT /quota1/new", "POST /quota1/b?trash", "PUT /quota1/b?trash"} {
		if text := v.send(http.StatusInsufficientStorage, line, "").Body.String(); !strings.Contains(text, "holds 300.0 KiB") {
			t.Errorf("%s is refused with %q", line, text)
		}
	}
	v.wantContent("/quota1/b", "/quota1/b")
	v.send(http.StatusNoContent, "POST /quota1/?empty", "")
	v.send(http.StatusCreated, "PUT /quota1/new", "")
}

func (h *household) testPurges(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/purges1/cd/disc/a", "/purges1/cd/"+share.UnfinishedPrefix, "/purges1/kept/b", "/purges1/c")
	must(t, v.Files.Chmod("/purges1/cd/disc", 0o500))
	must(t, v.Files.Symlink("/purges1/kept", "/purges1/cd/link"))
	accounttest.Write(t, h.Homes, "/purges1/mixed/of root/d")
	folder := v.trash("/purges1/cd")
	v.trash("/purges1/c")
	v.send(http.StatusNoContent, "POST /purges1/?purge="+folder.ID, "")
	v.wantTrash("/purges1", "/purges1/c")
	v.wantContent("/purges1/kept/b", "/purges1/kept/b")

	must(t, h.Homes.Chmod("/purges1/mixed", os.ModePerm))
	v.trash("/purges1/mixed")
	v.send(http.StatusForbidden, "POST /purges1/?empty", "")
	v.wantTrash("/purges1", "/purges1/mixed")
}

func (h *household) testTrashRefusals(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/refusals1/a", "/refusals1/b")
	v.trash("/refusals1/b")
	for line, status := range map[string]int{
		"POST /?trash": http.StatusForbidden, "POST /refusals1?trash": http.StatusForbidden,
		"POST /shared/?trash": http.StatusForbidden, "POST /ben/x?trash": http.StatusForbidden,
		"POST /refusals1/missing?trash":              http.StatusNotFound,
		"POST /refusals1/?purge":                     http.StatusBadRequest,
		"POST /refusals1/?purge=" + idOfKey(".."):    http.StatusBadRequest,
		"POST /refusals1/?purge=" + idOfKey("../.."): http.StatusBadRequest,
		"POST /refusals1/?restore=*":                 http.StatusBadRequest,
	} {
		v.send(status, line, "")
	}
	v.send(http.StatusCreated, "LOCK /refusals1/locked", exclusive)
	v.send(http.StatusLocked, "POST /refusals1/locked?trash", "")
	v.wantTrash("/refusals1", "/refusals1/b")
}
