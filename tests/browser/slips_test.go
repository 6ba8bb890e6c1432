package browser

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"dfs/internal/auth/account"
	"dfs/tests/support/chromium"
)

// checkSlips has the scenarios in which the page could lose data, or say something false.
func checkSlips(u user) {
	u.scenario("same size and date", testSameSizeAndDate)
	u.scenario("undo spares a newcomer", testUndoSparesANewcomer)
	u.scenario("unfinished uploads", testUnfinishedUploads)
	u.scenario("backslashes", testBackslashes)
	u.scenario("unusual dates", testUnusualDates)
	u.scenario("moved namesakes", testMovedNamesakes)
	u.scenario("selection outlasts a filter", testSelectionOutlastsAFilter)
	u.scenario("UTF-16", testUTF16)
	u.scenario("lowercase name", testTheNameStaysLowercase)
	u.scenario("form after a login", testFormAfterALogin)
	u.scenario("logout in two tabs", testLogoutInTwoTabs)
	u.scenario("closed folder in the trash", testAClosedFolderInTheTrash)
	u.scenario("times and size of the trash", testTimesAndSizeOfTheTrash)
}

// dated is local with a time.
func (u user) dated(name, content string, date time.Time) string {
	file := local(u.T, name, content)
	must(u.T, os.Chtimes(file, date, date))
	return file
}

func testSameSizeAndDate(u user) {
	u.write(u.T, "anna/twins/", "")
	u.visit("/anna/twins")
	u.Choose(u.dated("a.txt", "first", time.Unix(1e9, 0)))
	u.uploaded("Uploaded 1 file")
	u.Choose(u.dated("a.txt", "other", time.Unix(1e9, 0)))
	u.press("Replace")
	u.Await("#uploads h2", "replaced 1 file")
	u.holds(u.T, "anna/twins/a.txt", "other")

	u.write(u.T, "anna/twins/b.txt", "third")
	u.setTime(u.T, "anna/twins/b.txt", 1e9)
	must(u.T, os.Rename(u.path("anna/twins/b.txt"), u.path("anna/twins/a.txt")))
	u.press("Undo the replacements")
	u.Await("#notice", "It has changed since the upload")
	u.holds(u.T, "anna/twins/a.txt", "third")
}

func testUndoSparesANewcomer(u user) {
	t := u.T
	u.write(t, "anna/newcomer/a.txt", "mine")
	u.write(t, "anna/newcomer/to/", "")
	u.visit("/anna/newcomer")
	u.press("Actions for a.txt", "Move", "to", "Move here")
	u.Await("#notice", "Moved")
	must(t, os.Rename(u.path("anna/newcomer/to/a.txt"), u.path("anna/newcomer/to/b.txt")))
	u.write(t, "anna/newcomer/to/a.txt", "not mine")
	u.press("Undo")
	u.Await("#notice", "“a.txt” was not moved back. It has been changed or replaced since the move")
	u.lists(t, "anna/newcomer/to", "a.txt", "b.txt")
}

// testUnfinishedUploads leaves two uploads halfway. One continues after its folder was renamed, without the browser's storage.
func testUnfinishedUploads(u user) {
	t := u.T
	u.write(t, "anna/unfinished/trip/", "")
	var proxy firstParts
	u = u.behind(proxy.handle)
	film := local(t, "film.bin", large)
	for _, file := range []string{local(t, "other.bin", large), film} {
		u.visit("/anna/unfinished/trip")
		u.Choose(file)
		u.Await("#sending", waiting)
		u.leaveUploads("/anna/unfinished")
	}
	u.forgetChoices()
	proxy.hasStartedOver.Store(false)
	must(t, os.Rename(u.path("anna/unfinished/trip"), u.path("anna/unfinished/rome")))
	proxy.isOpen.Store(true)
	u.visit("/anna/unfinished/rome")
	u.Await("#unfinished", "2 unfinished uploads: 30 MiB")
	u.inspect("unfinished")
	u.press("2 unfinished uploads: 30 MiB")
	u.Await(dialog, "film.bin", "To anna › unfinished › trip", "15 MiB of 24 MiB")
	u.inspect("unfinished-list")
	u.press("Discard other.bin", "Discard")
	u.in("/anna/unfinished/rome")
	u.press("1 unfinished upload: 15 MiB")
	u.chooseIn("dialog input", local(t, "film.bin", "shorter"))
	u.Await(dialog, "This is another file")
	u.chooseIn("dialog input", film)
	u.uploaded("Uploaded 1 file")
	u.holds(t, "anna/unfinished/rome/film.bin", large)
	equal(t, proxy.hasStartedOver.Load(), false)
	u.hasNoUnfinishedUploads()
	u.await(`!document.querySelector("#unfinished button")`)
}

func testBackslashes(u user) {
	t := u.T
	file := local(t, `back\slash.jpg`, "photo")
	u.write(t, "anna/backslash/", "")
	u.visit("/anna/backslash")
	u.chooseFolder(filepath.Dir(file))
	u.Await("#uploads h2", "Uploaded 1 file")
	u.lists(t, "anna/backslash/"+filepath.Base(filepath.Dir(file)), `back\slash.jpg`)
	u.inspect("omissions")
	u.uploaded("The browser leaves out empty folders")

	u.write(t, "anna/backslash/dropped/", "")
	u.visit("/anna/backslash/dropped")
	u.Drop(filepath.Dir(file))
	u.uploaded()
	u.lists(t, "anna/backslash/dropped/"+filepath.Base(filepath.Dir(file)), `back\slash.jpg`)
}

func testUnusualDates(u user) {
	t := u.T
	u.write(t, "anna/years/", "")
	u.visit("/anna/years")
	for _, year := range []int{1965, time.Now().Year() + 7} {
		date := time.Date(year, 5, 1, 12, 0, 0, 0, time.UTC)
		name := date.Format("2006.jpg")
		u.Choose(u.dated(name, "photo", date))
		u.uploaded("Uploaded 1 file")
		info, err := os.Stat(u.path("anna/years/" + name))
		must(t, err)
		equal(t, info.ModTime().UTC(), date)
	}
}

// awaitForm waits for the end of a request that the page sends without a login. The form must outlast it.
func (u user) awaitForm(act func()) {
	u.T.Helper()
	chromium.Evaluate[any](u.Browser, "performance.clearResourceTimings()")
	act()
	u.await(`performance.getEntriesByType("resource").some(({ name }) => name.endsWith("?list"))`)
	u.await(`!document.querySelector("#folder[aria-busy]") && !document.querySelector("#login").hidden`)
}

func testFormAfterALogin(u user) {
	u.write(u.T, "anna/ended/a.txt", "text")
	u.become("anna")
	u.visit("/anna/ended")
	u.press("a.txt")
	u.Await(dialog, "text")
	must(u.T, u.Session.DevTools("Network.clearBrowserCookies", chromium.Object{}))
	u.press("Download")
	u.logIn("anna", password)
	u.sees("a.txt")
	u.press("Account: anna", "Log out")
	u.Await("#login", "Log in")
	u.awaitForm(func() { u.Navigate("back") })
	u.become("anna")
}

func testLogoutInTwoTabs(u user) {
	u.write(u.T, "anna/tabs/diary.txt", "")
	u.become("anna")
	u.visit("/anna/tabs")
	run := func(script string) { chromium.Evaluate[any](u.Browser, script) }
	run(`void (window.other = open(location.href))`)
	u.await(`other.document.body?.dataset.ready`)
	run(`other.document.querySelector("#account").click()`)
	run(`[...other.document.querySelectorAll("dialog button")].at(-1).click()`)
	u.await(`!other.document.querySelector("#login").hidden`)
	run(`other.close()`)
	u.await(`!document.querySelector("#login").hidden && !document.querySelector("main").textContent.includes("diary")`)
	u.become("anna")
}

func testAClosedFolderInTheTrash(u user) {
	t := u.T
	u.addUser(t, "ida", "1G")
	u.write(t, "shared/Tax/2025.pdf", "private")
	must(t, os.Chown(u.path("shared/Tax"), u.uids["anna"], account.SharedGID))
	must(t, os.Chmod(u.path("shared/Tax"), 0o700))
	u.become("anna")
	u.visit("/shared")
	u.press("Actions for Tax", "Delete", "Delete")
	u.Await("#notice", "Deleted")
	u.become("ida")
	u.press("Trash")
	u.Await("#remark", "You may not see all that is in “Tax”.")
	equal(t, strings.Contains(u.Text("#remark"), "not complete"), false)
	u.press("Empty", "Empty the shared trash")
	u.Await("#notice", "“Tax” was not deleted. You do not have permission")
	u.Await("#remark", "The shared trash holds an unknown amount.")
	u.inspect("closed-in-trash")
	u.become("anna")
	u.press("Trash", "Actions for Tax", "Delete for good", "Delete for good")
	u.Await("#notice", "Deleted “Tax” for good")
}

// testMovedNamesakes has a proxy that fails the test if the moves overlap. Each waits a moment for the other.
func testMovedNamesakes(u user) {
	t := u.T
	u.write(t, "anna/same/a/note.txt", "a")
	u.write(t, "anna/same/b/note.txt", "b")
	meeting := make(chan struct{})
	u = u.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		if r.Method == "MOVE" {
			select {
			case meeting <- struct{}{}:
			case <-meeting:
				t.Error("two moves to one name run at once")
			case <-time.After(200 * time.Millisecond):
			}
		}
		share.ServeHTTP(w, r)
	})
	u.visit("/anna/same")
	u.enter("Filter or search", "note"+chromium.Enter)
	u.sees("note.txt", "note.txt")
	u.press("Select note.txt", "Select all", "Move", "Move here")
	u.Await("#notice", "Moved “note.txt”", "This name is taken")
}

func testSelectionOutlastsAFilter(u user) {
	u.writeNamed("anna/filtered", "apple", "berry", "cherry")
	u.visit("/anna/filtered")
	u.press("Select apple")
	u.enter("Filter or search", "berry")
	u.press("Select berry")
	u.Await("#selection h2", "2 selected, 1 hidden")
	u.inspect("hidden-selection")
	u.enter("Filter or search", " ")
	u.selects("apple", "berry")
}

func testTimesAndSizeOfTheTrash(u user) {
	u.addUser(u.T, "jon", "1G")
	u.write(u.T, "jon/a.txt", "12345")
	u.become("jon")
	u.press("Actions for a.txt", "Delete", "Delete")
	u.Await("#quota", "The trash holds 5 B")
	u.inspect("trash-share")
	u.press("The trash holds 5 B")
	u.await(`/a\.txt.*deleted .*\d:\d\d:\d\d/s.test(document.querySelector("#entries").innerText)`)
	u.become("anna")
}

func testUTF16(u user) {
	u.write(u.T, "anna/utf16/big.txt", "\xfe\xff\x00G\x00r\x00\xfc\x00n")
	u.write(u.T, "anna/utf16/little.txt", "\xff\xfeS\x00\xfc\x00d\x00")
	u.visit("/anna/utf16")
	u.press("big.txt")
	u.Await(dialog, "Grün")
	u.press("Next")
	u.Await(dialog, "Süd")
}

func testTheNameStaysLowercase(u user) {
	u = u.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		if r.Method == "MKCOL" {
			http.Error(w, "dfs refuses this", http.StatusConflict)
		} else {
			share.ServeHTTP(w, r)
		}
	})
	u.visit("/anna")
	u.press("New folder")
	u.enter("Name", "refused"+chromium.Enter)
	u.Await(dialog, "dfs refuses this.")
}
