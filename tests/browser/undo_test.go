package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"

	"dfs/share"
	"dfs/tests/support/chromium"
)

// testLostReply deletes two files. The reply for one is lost, and the folder cannot be listed afterwards.
func testLostReply(u user) {
	t := u.T
	u.write(t, "anna/lost/a.txt", "a")
	u.write(t, "anna/lost/b.txt", "b")
	var isDown atomic.Bool
	u = u.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		switch {
		case strings.HasSuffix(r.URL.Path, "b.txt"):
			share.ServeHTTP(httptest.NewRecorder(), r)
			isDown.Store(true)
			w.WriteHeader(http.StatusBadGateway)
		case isDown.Load() && r.URL.Query().Has("list"):
			refuse(w, r, http.StatusBadGateway)
		default:
			share.ServeHTTP(w, r)
		}
	})
	u.visit("/anna/lost")
	u.press("Select a.txt", "Select all", "Delete", "Delete")
	u.Await("#remark", "This list may be out of date")
	u.Await("#notice", "Deleted “a.txt”. “b.txt” may have been deleted.", "Look in the trash")
	u.inspect("lost-reply")
	isDown.Store(false)
	u.press("Undo")
	u.sees("a.txt")
	equal(t, u.Text("#remark"), "")
}

// testViewedNamesakes deletes one of two search results that have the same name, with a double click.
func testViewedNamesakes(u user) {
	t := u.T
	u.write(t, "anna/namesakes/a/note.txt", "the first")
	u.write(t, "anna/namesakes/b/deeper/note.txt", "the second") // the nearer one comes first
	u.visit("/anna/namesakes")
	u.enter("Filter or search", "note"+chromium.Enter)
	u.sees("note.txt", "note.txt")
	u.press("note.txt")
	u.Await(dialog, "the second")
	u.press("Delete")
	u.Await(dialog, "the first", "Deleted")
	const isBusy = `document.querySelector(".viewer [aria-busy]")`
	u.await("!" + isBusy)
	if u.is(control("Delete") + `.dispatchEvent(new MouseEvent("click", { detail: 2 })) && ` + isBusy) {
		t.Fatal("the second click deletes the next file")
	}
	u.press("Undo")
	u.Await(dialog, "the second")
	u.holds(t, "anna/namesakes/a/note.txt", "the first")
}

// testUndoOfReplacements keeps a file that was edited since the upload, and one whose old version has left the trash.
func testUndoOfReplacements(u user) {
	t := u.T
	for _, name := range []string{"Büro.txt", "edited.txt", "purged.txt"} {
		u.write(t, "anna/replaced/"+name, "old "+name)
	}
	u.visit("/anna/replaced")
	u.Choose(local(t, "Bu\u0308ro.txt", "new"), local(t, "edited.txt", "new"), local(t, "purged.txt", "new"))
	u.press("Do the same for the other files", "Replace")
	u.Await("#uploads h2", "replaced 3 files")
	u.write(t, "anna/replaced/edited.txt", "later work")
	u.removeFromTrash("old purged.txt")

	u.press("Undo the replacements")
	u.Await("#notice", "Restored 1 replaced file. 2 files were not restored.", "“edited.txt”: It has changed since the upload",
		"“purged.txt”: This is no longer in the trash")
	u.lists(t, "anna/replaced", "Büro.txt", "edited.txt", "purged.txt")
	u.holds(t, "anna/replaced/Büro.txt", "old Büro.txt")
	u.holds(t, "anna/replaced/edited.txt", "later work")
	u.holds(t, "anna/replaced/purged.txt", "new")
}

// testLostReplyOfUndo must not bring the uploaded file back beside the restored one.
func testLostReplyOfUndo(u user) {
	t := u.T
	u.write(t, "anna/doubt/a.txt", "old")
	u = u.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		if r.URL.Query().Has("restore") {
			share.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusBadGateway)
		} else {
			share.ServeHTTP(w, r)
		}
	})
	u.visit("/anna/doubt")
	u.Choose(local(t, "a.txt", "the new one"))
	u.press("Replace", "Undo the replacements")
	u.Await("#notice", "“a.txt” may have been restored")
	u.lists(t, "anna/doubt", "a.txt")
	u.holds(t, "anna/doubt/a.txt", "old")
}

// removeFromTrash removes the files with this content from Anna's trash.
func (u user) removeFromTrash(content string) {
	dir := u.path(fmt.Sprint("anna/", share.Trash, u.uids["anna"], "/files"))
	entries, err := os.ReadDir(dir)
	must(u.T, err)
	for _, entry := range entries {
		if got, _ := os.ReadFile(dir + "/" + entry.Name()); string(got) == content {
			must(u.T, os.Remove(dir+"/"+entry.Name()))
		}
	}
}

// testRestoreElsewhere undoes a deletion after a file has taken the folder's name.
func testRestoreElsewhere(u user) {
	t := u.T
	u.write(t, "anna/elsewhere/gone/stray.txt", "stray")
	u.visit("/anna/elsewhere")
	u.enter("Filter or search", "stray"+chromium.Enter)
	u.press("Actions for stray.txt", "Delete", "Delete")
	u.Await("#notice", "Deleted")
	must(t, os.Remove(u.path("anna/elsewhere/gone")))
	u.write(t, "anna/elsewhere/gone", "a file")
	u.press("Undo")
	u.Await("#notice", "Restored “stray.txt”. “stray.txt” went to “anna”.")
	u.holds(t, "anna/stray.txt", "stray")
}
