package browser

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"dfs/tests/support/chromium"
)

// writeNamed makes files that hold their own names.
func (u user) writeNamed(dir string, names ...string) {
	u.T.Helper()
	for _, name := range names {
		u.write(u.T, dir+"/"+name, name)
	}
}

func testSelectByMouse(u user) {
	t := u.T
	u.writeNamed("anna/mouse", "to/", "a.txt", "b.txt", "c.txt", "d #1.txt", "e.txt")
	u.write(t, "anna/mouse/to/c.txt", "other")
	u.visit("/anna/mouse")
	u.press("Select a.txt")
	u.pressWith(chromium.Shift, "e.txt")
	u.pressWith(chromium.Shift, "Select d #1.txt") // the range shrinks
	u.pressWith(chromium.Control, "b.txt")
	u.selects("a.txt", "c.txt", "d #1.txt")
	u.inspect("selection")

	downloads := u.SaveDownloads()
	u.press("Download zip")
	equal(t, strings.Join(slices.Sorted(maps.Keys(u.zipped(downloads, "mouse"))), ", "), "a.txt, c.txt, d #1.txt")

	u.press("Move", "to", "Move here")
	u.Await("#notice", "Moved 2 files to “to”. “c.txt” was not moved. This name is taken")
	u.sees("to", "b.txt", "c.txt", "e.txt")
	u.selects("c.txt")
	u.inspect("half-moved")
	u.holds(t, "anna/mouse/to/c.txt", "other")

	u.write(t, "anna/mouse/a.txt", "newer") // Undo must not overwrite it
	u.press("Undo")
	u.Await("#notice", "Moved back “d #1.txt”. “a.txt” was not moved back. This name is taken")
	u.holds(t, "anna/mouse/a.txt", "newer")
	must(t, os.Remove(u.path("anna/mouse/a.txt")))
	u.press("Undo")
	u.Await("#notice", "Moved back “a.txt”.")
	u.in("/anna/mouse")
	u.holds(t, "anna/mouse/a.txt", "a.txt")

	u.press("b.txt", "Copy", "to", "Copy here") // c.txt is still selected, so a plain click selects too
	u.Await("#notice", "Copied 2 files to “to”")
	u.selects()
	u.lists(t, "anna/mouse/to", "b.txt", "c (copy).txt", "c.txt")
	u.holds(t, "anna/mouse/to/c.txt", "other")
	u.holds(t, "anna/mouse/to/c (copy).txt", "c.txt")
}

func testSelectByKeyboard(u user) {
	u.writeNamed("anna/select", "a", "b", "c", "d")
	u.visit("/anna/select")
	u.tabTo("a")
	u.Type(" " + chromium.Down + chromium.Down)
	u.selects("a")
	u.Type(chromium.Escape)
	u.selects()
	u.TypeWith(chromium.Shift, chromium.Up+chromium.Up+chromium.Down)
	u.selects("b", "c")
	u.Type(chromium.Delete)
	u.Await(dialog, "Delete 2 files?")
	u.tabTo("Delete")
	u.Type(chromium.Enter)
	u.sees("a", "d")
	u.focused("d")
	u.TypeWith(chromium.Control, "z")
	u.sees("a", "b", "c", "d")
	u.TypeWith(chromium.Control, "a")
	u.selects("a", "b", "c", "d")

	u.enter("Filter or search", "b"+chromium.Delete) // a key in a field deletes no file
	u.Await("#selection", "4 selected, 3 hidden")
	u.in("/anna/select")
}

// holdChanges counts the page's POST requests in window.posts, and holds them back until window.release() is called.
const holdChanges = `(() => {
	const send = fetch;
	const gate = new Promise((resolve) => { window.release = resolve; });
	window.posts = 0;
	window.fetch = (url, options) => options.method === "POST" ? (posts++, gate.then(() => send(url, options))) : send(url, options);
})()`

// testSelectAll deletes more entries than are drawn, and stops on the way.
func testSelectAll(u user) {
	const files = 70
	for i := range files {
		u.write(u.T, fmt.Sprint("anna/all/", i), "")
	}
	u.visit("/anna/all")
	u.press("Select 0", "Select all")
	u.Await("#selection", "70 selected")
	if u.is(control("69")) {
		u.T.Fatal("the last row is drawn already")
	}
	chromium.Evaluate[any](u.Browser, holdChanges)
	u.press("Delete", "Delete")
	u.Await(dialog, "Deleting", "0 of 70")
	u.inspect("progress")
	equal(u.T, chromium.Evaluate[int](u.Browser, "posts"), 4)
	u.press("Stop")
	u.await(`document.querySelectorAll("dialog").length === 1`)
	chromium.Evaluate[any](u.Browser, "release()")
	u.Await("#notice", "Deleted 4 files. 66 files were not deleted. “4”, “5”", "and 56 more: You have stopped this")
	u.in("/anna/all")
	u.Await("#selection", "66 selected")
	u.press("Delete", "Delete")
	u.Await("#blank", "This folder is empty")
	u.lists(u.T, "anna/all")
}

func testFilterSearchAndSort(u user) {
	t := u.T
	defer u.forgetChoices()
	u.writeNamed("anna/find", "Bu\u0308ro.txt", "a", "the longest name", "Old büro/", "Old büro/BÜRO 2.txt", "trips/büro 3.txt")
	for name, modified := range map[string]int64{"a": 2e9, "the longest name": 15e8, "Bu\u0308ro.txt": 1e9,
		"trips": 1e9, "Old büro": 1e9} {
		u.setTime(t, "anna/find/"+name, modified)
	}
	u.visit("/anna/find")
	const office, long = "Bu\u0308ro.txt", "the longest name"
	for _, order := range [][]string{
		{"Name, Z to A", "trips", "Old büro", long, office, "a"},
		{"Largest first", "Old büro", "trips", long, office, "a"},
		{"Smallest first", "Old büro", "trips", "a", office, long},
		{"Oldest first", "Old büro", "trips", office, long, "a"},
		{"Newest first", "Old büro", "trips", "a", long, office},
	} {
		u.press("Sort", order[0])
		u.Navigate("refresh")
		u.sees(order[1:]...)
	}
	u.press("Sort")
	u.inspect("sort")
	u.press("Name, A to Z")

	u.enter("Filter or search", "BÜR")
	u.sees("Old büro", office)
	u.inspect("filter")
	u.press("Search subfolders for “BÜR”")
	u.in("/anna/find#search")
	u.sees("Old büro", "BÜRO 2.txt", "büro 3.txt", office)
	u.Await("#entries", "In anna › find › trips")
	u.inspect("search")
	u.press("büro 3.txt")
	u.Await(dialog, "trips/büro 3.txt")
	u.press("Close", "Select büro 3.txt", "Select all", "Delete")
	u.Await(dialog, "Delete 1 folder and 2 files?") // BÜRO 2.txt goes with its folder
	u.press("Delete")
	u.Await("#blank", "Nothing was found")
	u.press("Undo", "Actions for BÜRO 2.txt", "Show in its folder")
	u.in("/anna/find/Old büro")
	u.holds(t, "anna/find/trips/büro 3.txt", "trips/büro 3.txt")

	// The server's limits are too high for a quick test, so its reply is changed on the way.
	chromium.Evaluate[any](u.Browser, `((send) => { window.fetch = async (...request) =>
		new Response((await (await send(...request)).text()).replaceAll('"more":false', '"more":true')); })(fetch)`)
	u.Navigate("back")
	u.Await("#remark", "This result is not complete")
}
