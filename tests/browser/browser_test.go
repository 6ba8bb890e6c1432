package browser

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/chromium"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestMain(m *testing.M) { harness.Main(m) }

func TestFileManager(t *testing.T) {
	tier.Long(t)
	u := user{chromium.Start(t), newSite(t)}
	u.Emulate(desktop, "light")
	u.scenario("login", testLogin)
	u.scenario("no snapshots", testNoSnapshots)
	u.scenario("household", testHousehold)
	u.scenario("viewer", testViewer)
	u.scenario("move and zip", testMoveAndZip)
	u.scenario("typed names", testTypedNames)
	u.scenario("hostile names", testHostileNames)
	u.scenario("invisible characters", testRenameKeepsInvisibleCharacters)
	u.scenario("hostile content", testHostileContent)
	u.scenario("keyboard", testKeyboard)
	u.scenario("long folder", testLongFolder)
	u.scenario("select by mouse", testSelectByMouse)
	u.scenario("select by keyboard", testSelectByKeyboard)
	u.scenario("select all", testSelectAll)
	u.scenario("filter, search and sort", testFilterSearchAndSort)
	u.scenario("slow search", testSlowSearch)
	u.scenario("grid", testGrid)
	u.scenario("left grid", testLeftGrid)
	u.scenario("touch", testTouch)
	u.scenario("viewer by touch", testViewerByTouch)
	u.scenario("trash", testTrash)
	u.scenario("trash without room", testTrashWithoutRoom)
	u.scenario("photos in the trash", testPhotosInTheTrash)
	u.scenario("prefix", testPrefix)
	u.scenario("drop", testDrop)
	u.scenario("existing names", testExistingNames)
	u.scenario("interrupted upload", testInterruptedUpload)
	u.scenario("late cancellation", testLateCancellation)
	u.scenario("unreliable proxy", testUnreliableProxy)
	u.scenario("cloudflare errors", testCloudflareErrors)
	u.scenario("implausible times", testImplausibleTimes)
	u.scenario("reload", testReload)
	u.scenario("reload halfway", testReloadHalfway)
	u.scenario("edit while waiting", testEditWhileWaiting)
	u.scenario("edit between parts", testEditBetweenParts)
	u.scenario("added uploads", testAddedUploads)
	u.scenario("vanished file", testVanishedFile)
	u.scenario("folder and undo", testFolderAndUndo)
	u.scenario("undo of replacements", testUndoOfReplacements)
	u.scenario("lost reply", testLostReply)
	u.scenario("lost reply of undo", testLostReplyOfUndo)
	u.scenario("viewed namesakes", testViewedNamesakes)
	u.scenario("restore elsewhere", testRestoreElsewhere)
	checkSlips(u)
	u.scenario("quota", testQuota)
	u.scenario("password", testPassword)
	u.scenario("failover and restore", testFailoverAndRestore)
}

func testLogin(u user) {
	u.addUser(u.T, "ben", "32M")
	u.Open(u.url + "/")
	u.Await("#login", "Log in")
	u.inspect("login")
	if !u.is(`document.activeElement.matches("[autocomplete=username][autocapitalize=none]")`) {
		u.T.Error("the field for the name lacks the focus, or its hints")
	}
	u.logIn("anna", "not the password")
	u.Await("#login", "The name or the password is wrong")
	u.logIn("Anna ", password) // as a phone completes it
	u.in("/")
	u.sees("anna", "shared")
	u.inspect("root")
	u.CheckDarkScheme(desktop)

	u.press("anna")
	u.Await("#blank", "This folder is empty")
	u.inspect("empty")
	u.Open(u.url + "/ben/")
	u.Await("#blank", "You do not have permission")
	u.inspect("forbidden")
	u.Open(u.url + "/anna/gone/")
	u.Await("#blank", "does not exist")
	u.press("anna")
	u.in("/anna")

	u.visit("/shared")
	u.press("Account: anna", "Log out")
	u.await(`!document.querySelector("#login").hidden`)
	if u.is(`/anna|shared/.test(document.querySelector("main").textContent + document.querySelector("header").textContent)`) {
		u.T.Error("the page keeps names after the logout")
	}
	u.Open(u.url + "/anna/")
	u.logIn("anna", password)
	u.in("/anna")
}

func testNoSnapshots(u user) {
	u.visit("/anna")
	u.press("More", "Restore from snapshots")
	u.Await(dialog, "There are no snapshots yet", "dfs snapshot create")
	u.inspect("no-snapshots")
}

// testHousehold shows an everyday folder.
func testHousehold(u user) {
	day := time.Date(2026, 8, 3, 9, 12, 0, 0, time.Local)
	for i, file := range []struct {
		name string
		size int64
	}{{"Day trips/", 0}, {"Tickets/", 0}, {"Beach at sunset.jpg", 4404019}, {"Ben learns to surf.mp4", 193986560},
		{"Ferry booking.pdf", 219136}, {"Grandma sings.m4a", 3250586}, {"Packing list.txt", 1229}} {
		name := "anna/Summer holiday/" + file.name
		u.write(u.T, name, "")
		if file.size > 0 {
			must(u.T, os.Truncate(u.path(name), file.size))
		}
		modified := day.Add(time.Duration(i) * 1499 * time.Minute)
		must(u.T, os.Chtimes(u.path(name), modified, modified))
	}
	u.visit("/anna")
	u.press("Summer holiday")
	u.Await("#entries", "Day trips", "4.2 MiB", "185 MiB", "Aug 3, 2026")
	u.Await("#folder", "2 folders, 5 files", "free of 2 GiB")
	u.inspect("household")
	u.press("Actions for Beach at sunset.jpg")
	u.inspect("menu")
}

func testMoveAndZip(u user) {
	t := u.T
	u.write(t, "anna/move/from/a.txt", "first")
	u.write(t, "anna/move/from/inner/b #1.txt", "second")
	u.write(t, "anna/move/to/a.txt", "other")
	u.visit("/anna/move/from")
	downloads := u.SaveDownloads()
	u.press("More", "Download zip")
	zipped := u.zipped(downloads, "from")
	if want := map[string]string{"a.txt": "first", "inner/b #1.txt": "second"}; !maps.Equal(zipped, want) {
		t.Errorf("the zip has %q, want %q", zipped, want)
	}
	u.press("Actions for a.txt", "Download")
	equal(t, string(u.downloaded(downloads, "a.txt")), "first")

	u.press("Actions for a.txt", "Move", "Move here")
	u.Await(dialog, "in this folder already")
	u.press("move")
	u.Await(dialog+" h3", "move")
	u.inspect("move")
	u.press("to", "Move here")
	u.Await(dialog, "This name is taken")
	u.holds(t, "anna/move/to/a.txt", "other")
	u.press("All files", "shared", "Move here") // across the border of the quota
	u.Await("#notice", "Moved “a.txt” to “shared”")
	u.sees("inner")
	u.holds(t, "shared/a.txt", "first")

	u.press("Actions for inner", "Move")
	u.Await(dialog+" h3", "from")
	equal(t, u.Text(dialog+" ul"), "") // a folder cannot go into itself
	u.press("move", "to", "Move here")
	u.sees()
	u.holds(t, "anna/move/to/inner/b #1.txt", "second")
}

// tabTo presses Tab until the control with this label has the focus.
func (u user) tabTo(label string) {
	u.T.Helper()
	for range 30 {
		if u.is("document.activeElement === " + control(label)) {
			return
		}
		u.Type(chromium.Tab)
	}
	u.T.Fatalf("Tab does not reach %q", label)
}

func (u user) focused(label string) {
	u.T.Helper()
	u.await("document.activeElement === " + control(label))
}

// testKeyboard uses no mouse, and checks where each step leaves the focus.
func testKeyboard(u user) {
	const enter, down = chromium.Enter, chromium.Down
	u.write(u.T, "anna/keys/a.txt", "first")
	u.write(u.T, "anna/keys/b.txt", "second")
	u.visit("/anna/keys")
	u.tabTo("New folder")
	u.Type(enter + "box" + enter)
	u.focused("box")
	u.Type(down + enter)
	u.Await(dialog, "first")
	u.Type(chromium.Right)
	u.Await(dialog, "second")
	u.Type(chromium.Escape)
	u.focused("a.txt")

	u.Type(chromium.Tab + enter + down)
	u.focused("Rename")
	u.Type(enter + "c" + enter) // replaces the name, but not its extension
	u.focused("c.txt")

	u.Type(chromium.Tab + enter + down + down + enter)
	u.tabTo("box")
	u.Type(enter)
	u.Await(dialog+" h3", "box")
	u.tabTo("Move here")
	u.Type(enter)
	u.focused("b.txt")

	u.Type(chromium.Tab + enter + strings.Repeat(down, 6) + enter)
	u.focused("Cancel")
	u.Type(enter)
	u.focused("Actions for b.txt")
	u.holds(u.T, "anna/keys/b.txt", "second")
	u.Type(enter + strings.Repeat(down, 6) + enter)
	u.tabTo("Delete")
	u.Type(enter)
	u.focused("box")

	u.Type(enter)
	u.sees("c.txt")
	u.await(`document.activeElement.matches("h1")`)
	u.tabTo("keys")
	u.Type(enter)
	u.focused("box")
	u.lists(u.T, "anna/keys", "box")
	u.holds(u.T, "anna/keys/box/c.txt", "first")
}

func testLongFolder(u user) {
	const files = 200
	var names []string
	for i := range files {
		names = append(names, fmt.Sprint("file ", i))
		u.write(u.T, "anna/long/"+names[i], "")
	}
	u.visit("/anna/long")
	rows := func() int {
		return chromium.Evaluate[int](u.Browser, `document.querySelectorAll("#entries li").length`)
	}
	if drawn := rows(); drawn >= files {
		u.T.Errorf("%d rows are drawn at once", drawn)
	}
	u.Until("all rows are drawn", func() bool {
		chromium.Evaluate[any](u.Browser, "scrollTo(0, document.body.scrollHeight)")
		return rows() >= files
	})
	u.sees(names...)
	u.press("Actions for file 198", "Delete", "Delete")
	u.focused("file 199")
}

func testPrefix(u user) {
	u.write(u.T, "anna/prefix/a b/c.txt", "below a prefix")
	u.Do(u.T, "snapshot", "create", "prefix")
	base := "https://" + u.serve(u.T, "--prefix", "/my files/dav") + "/my%20files/dav"
	u.Open(base + "/anna/prefix/a%20b/c.txt")
	u.logIn("anna", password)
	u.Await(dialog, "below a prefix")
	u.press("Close", "Actions for c.txt", "Rename")
	u.enter("New name", "d.txt"+chromium.Enter)
	u.sees("d.txt")
	u.press("Actions for d.txt", "Delete", "Delete")
	u.sees()
	u.press("More", "Restore from snapshots", "Restore c.txt")
	u.sees("c.txt")
	u.press("prefix")
	u.in("/anna/prefix")
	equal(u.T, chromium.Evaluate[string](u.Browser, "location.href"), base+"/anna/prefix/")
	u.Navigate("back")
	u.in("/anna/prefix/a b")
	u.Navigate("forward")
	u.in("/anna/prefix")
	u.Navigate("refresh")
	u.sees("a b")
	u.Open(base + "/shared/")
	u.write(u.T, "anna/prefix/newer/", "")
	u.Navigate("back") // to another document, for which a browser prefers what it has stored
	u.sees("a b", "newer")
	u.become("anna")
}

func testPassword(u user) {
	const changed = "ein längeres Paßwort"
	u.addUser(u.T, "cleo", "1G")
	u.write(u.T, "cleo/diary.txt", "private")
	u.become("cleo")
	u.Await("#quota", "1 GiB free of 1 GiB") // not 1024 MiB
	u.Do(u.T, "quota", "set", "/home/cleo", "--size", "900T")
	u.Navigate("refresh")
	u.Await("#quota", "of 900 TiB used; the server has")
	u.inspect("large-quota")
	u.press("Account: cleo", "Connect an app")
	u.Await(dialog, u.url+"/cleo/", u.url+"/shared/")
	u.inspect("app")
	u.press("Close", "Account: cleo", "Change password")
	u.inspect("password")
	for _, try := range []struct{ old, wanted, repeated, message string }{
		{password, changed, "another one", "passwords differ"},
		{password, "short", "short", "8 characters"},
		{"a wrong one", changed, changed, "current password is wrong"},
		{password, changed, changed, "has been changed"},
	} {
		u.enter("Current password", try.old)
		u.enter("New password (at least 8 characters)", try.wanted)
		u.enter("New password again", try.repeated+chromium.Enter)
		u.await(`[...document.querySelectorAll("[role=alert], [role=status]")].some((e) => e.innerText.includes(` +
			literal(try.message) + `))`)
	}
	u.visit("/cleo") // this login goes on
	u.press("Account: cleo", "Log out")
	u.logIn("cleo", changed)
	u.in("/")

	u.visit("/cleo")
	u.Pipe(u.T, password+"\n", "user", "passwd", "cleo", "--password-stdin")
	u.await(`await fetch("?list").then((reply) => reply.status === 401)`)
	u.Choose(local(u.T, "late.txt", "late"))
	u.Await("#login", "Your login has ended")
	u.inspect("login-ended")
	u.Type(password + chromium.Enter)
	u.press("Try again")
	u.uploaded("Uploaded 1 file")
	u.sees("diary.txt", "late.txt")
}

// busiestNode returns the node to which a thin client has written the most.
func (s *site) busiestNode(t *testing.T) *harness.Node {
	status := testcluster.Query[admin.UpgradeStatus](t, s.Cluster, "upgrade", "status")
	if len(status.ThinClients) == 0 {
		t.Fatal("no node lists the share")
	}
	busiest := slices.MaxFunc(status.ThinClients, func(a, b admin.ThinClient) int {
		return int(a.Usage.Counters.WrittenBytes) - int(b.Usage.Counters.WrittenBytes)
	})
	return s.Nodes[slices.IndexFunc(s.Nodes, func(n *harness.Node) bool { return n.ID == busiest.Node })]
}

// testFailoverAndRestore loses the share's node during an upload, and goes on with the same login.
func testFailoverAndRestore(u user) {
	t := u.T
	u.become("anna")
	u.press("New folder")
	u.enter("Name", "Letters"+chromium.Enter)
	u.press("Letters")
	u.in("/anna/Letters")
	letter := local(t, "draft.txt", "Dear Ben")
	written := time.Date(2026, 3, 1, 10, 0, 0, 0, time.Local)
	must(t, os.Chtimes(letter, written, written))
	u.Choose(letter, local(t, "scan.bin", large))
	u.uploaded("Uploaded 2 files")
	u.press("Actions for draft.txt", "Rename")
	u.enter("New name", "letter.txt"+chromium.Enter)
	u.sees("letter.txt", "scan.bin")
	u.Do(u.T, "snapshot", "create", "letters")

	node := u.busiestNode(t)
	release := u.relay.holdUpload(t, func() { u.Choose(local(t, "film.bin", large)) })
	node.Kill()
	release()
	u.uploaded("Uploaded 1 file")
	u.holds(t, "anna/Letters/film.bin", large)

	u.Choose(local(t, "letter.txt", "Dear Cleo"))
	u.press("Replace")
	u.uploaded("Uploaded 1 file")
	u.press("Actions for letter.txt", "Earlier versions")
	u.Await(dialog, "Mar 1, 2026", "8 B")
	u.inspect("versions")
	const row = `document.querySelector("dialog li")`
	u.Press(row + `.querySelector("[aria-label^=View]")`)
	u.Await(dialog, "Dear Ben")
	u.press("Close")
	u.write(t, "anna/Letters/letter (restored).txt", "taken")
	u.Press(row + `.querySelector("[aria-label^=Restore]")`)
	u.Await("#notice", "Restored as “letter (restored 2).txt”")
	u.holds(t, "anna/Letters/letter.txt", "Dear Cleo")
	u.holds(t, "anna/Letters/letter (restored).txt", "taken")
	u.holds(t, "anna/Letters/letter (restored 2).txt", "Dear Ben")
	u.focused("letter (restored 2).txt")
	u.inspect("restored")

	u.press("anna")
	u.press("Actions for Letters", "Delete")
	u.inspect("delete")
	u.press("Delete")
	u.Await("#notice", "Deleted “Letters”")
	if _, err := os.Stat(u.path("anna/Letters")); !os.IsNotExist(err) {
		t.Errorf("the deleted folder: %v", err)
	}
	u.press("More", "Restore from snapshots")
	u.Await(dialog, "Letters")
	u.inspect("deleted")
	u.press("Restore Letters")
	u.focused("Letters")
	u.lists(t, "anna/Letters", "letter.txt", "scan.bin")
	u.holds(t, "anna/Letters/scan.bin", large)
	stat, err := os.Stat(u.path("anna/Letters/letter.txt"))
	must(t, err)
	equal(t, stat.ModTime().Unix(), written.Unix())
}
