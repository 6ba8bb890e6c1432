package browser

import (
	"io"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"dfs/tests/support/chromium"
	"dfs/tests/support/tier"
)

const (
	makeLink     = "Make link and copy"
	linkPassword = "Password (optional, at least 8 characters)"
)

// TestAPhotoIsSentByALink follows a link from a row's menu to another browser, and to its end.
func TestAPhotoIsSentByALink(t *testing.T) {
	tier.Long(t)
	u := user{chromium.Start(t), newSite(t)}
	visitor := user{chromium.Start(t), u.site}
	u.Emulate(desktop, "light")
	visitor.Emulate(phone, "light")
	photo := landscape(t, 1)
	u.write(t, "anna/Beach at sunset.jpg", photo)
	u.write(t, "anna/Diary.txt", "private")
	u.become("anna")
	u.press("Actions for Beach at sunset.jpg", "Public link", makeLink)
	address := u.copiedAddress()

	visitor.Open(address)
	visitor.await(`document.querySelector("#file img")?.naturalWidth > 0`)
	visitor.Await("#folder", "Beach at sunset.jpg", "KiB")
	equal(t, chromium.Evaluate[string](visitor.Browser, "location.href"), address)
	downloads := visitor.SaveDownloads()
	visitor.press("Download")
	equal(t, string(visitor.downloaded(downloads, "Beach at sunset.jpg")), photo)

	u.Await("#entries li", "Public link by anna")
	u.press("Account: anna", "Public links", "End the link to Beach at sunset.jpg")
	u.Await(dialog, "Ended just now")
	u.await(`!document.querySelector(".mark:not(:empty)")`)
	visitor.press("Download")
	visitor.Await("#notice", "This link or file is not available any more")
	visitor.Navigate("refresh")
	visitor.awaitPlainPage()
	u.checkErrors()
	visitor.checkErrors()
	u.CheckNoErrorLogged()
}

// copiedAddress waits for a new link, closes its dialog, and returns what the clipboard has.
func (u user) copiedAddress() string {
	u.T.Helper()
	u.Await(dialog, "The address is copied", "shown only this once")
	must(u.T, u.Session.Do("POST", "/permissions",
		chromium.Object{"descriptor": chromium.Object{"name": "clipboard-read"}, "state": "granted"}, nil))
	address := chromium.Evaluate[string](u.Browser, "navigator.clipboard.readText()")
	equal(u.T, chromium.Evaluate[string](u.Browser, control("Address")+".value"), address)
	u.press("Done")
	return address
}

// linkTo makes a link to an entry of the open folder, and returns its address.
func (u user) linkTo(name string) string {
	u.T.Helper()
	u.press("Actions for "+name, "Public link", makeLink)
	return u.copiedAddress()
}

func (u user) awaitPlainPage() {
	u.T.Helper()
	u.await(`performance.getEntriesByType("navigation")[0].responseStatus === 404 && document.contentType === "text/html"`)
	equal(u.T, chromium.Evaluate[int](u.Browser, "document.scripts.length"), 0)
}

func TestPublicLinks(t *testing.T) {
	tier.Long(t)
	var visitorRequests atomic.Int64
	u := user{chromium.Start(t), newSite(t)}.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		if strings.Contains(r.Referer(), "/link/") {
			t.Errorf("%s has the referrer %s", r.URL, r.Referer())
		}
		if strings.HasPrefix(r.URL.Path, "/.dfs/link/") {
			visitorRequests.Add(1)
			key, _, _ := strings.Cut(strings.ReplaceAll(r.URL.RawQuery, "=", "&"), "&")
			if !strings.Contains("  list download fbclid v thumbnail zip select selection unlock ", " "+key+" ") {
				t.Errorf("a visitor's page asks for %s", r.URL)
			}
		}
		share.ServeHTTP(w, r)
	})
	visitor := chromium.Start(t)
	visitor.Emulate(phone, "light")
	u.Emulate(desktop, "light")
	u.become("anna")
	withVisitor := func(name string, run func(u, visitor user)) {
		u.scenario(name, func(u user) {
			visitor := user{visitor.For(u.T), u.site}
			run(u, visitor)
			visitor.checkErrors()
		})
	}
	u.scenario("no links", testNoLinks)
	withVisitor("folder", testLinkedFolder)
	withVisitor("kinds of files", testLinkedFiles)
	withVisitor("hostile names", testLinkedHostileNames)
	withVisitor("hostile content", testLinkedHostileContent)
	withVisitor("marks and reasons", testMarksAndReasons)
	u.scenario("no clipboard", testLinkWithoutClipboard)
	u.scenario("turned off", testLinksTurnedOff)
	if visitorRequests.Load() == 0 {
		t.Error("no visitor's request has passed the proxy")
	}
}

func testNoLinks(u user) {
	u.visit("/anna")
	u.press("Account: anna", "Public links")
	u.Await(dialog, "You have no public links")
	u.inspect("links-none")
	u.press("Close", "All files")
	u.in("/")
	u.press("Actions for anna")
	if u.is(control("Public link")) {
		u.T.Error("a whole home can be linked")
	}
}

// testLinkedFolder visits a folder with a password, on a phone.
func testLinkedFolder(u, visitor user) {
	t := u.T
	want := map[string]string{"Packing list.txt": "sun hat", "Tickets.pdf": "ferry"}
	for i := range 5 {
		want["Photos/"+photoName(i)] = landscape(t, i)
	}
	for name, content := range want {
		u.write(t, "anna/Summer holiday/"+name, content)
	}
	u.visit("/anna")
	u.press("Actions for Summer holiday", "Public link")
	u.Await(dialog, "also what is added later", "shown only once", "only on this computer")
	u.inspect("link-form")
	u.enter(linkPassword, "short"+chromium.Enter)
	u.Await(dialog+" .problem", "8 characters")
	u.enter(linkPassword, password+chromium.Enter)
	u.Await(dialog, "Send the password too")
	u.inspect("link-address")
	address := u.copiedAddress()
	u.focused("Actions for Summer holiday")
	u.press("Summer holiday")
	u.Await("#linked", "This folder has a public link by anna")
	u.press("Photos")
	u.Await("#linked", "“Summer holiday”, which contains this one")
	u.press(photoName(1), "Public link", makeLink)
	u.copiedAddress()
	u.press("Close")
	u.Await("#entries li:nth-child(2) .mark", "anna")
	u.inspect("link-grid")

	visitor.Open(address)
	visitor.Await("#login", "This link needs a password")
	visitor.inspect("visitor-password")
	visitor.enter("Password", "not the password"+chromium.Enter)
	visitor.Await("#login", "The password is wrong")
	visitor.enter("Password", password+chromium.Enter)
	visitor.sees("Photos", "Packing list.txt", "Tickets.pdf")
	equal(t, visitor.Text("#trail"), "")
	visitor.inspect("visitor-folder")
	downloads := visitor.SaveDownloads()
	visitor.press("Download zip")
	if zipped := visitor.zipped(downloads, "Summer holiday"); !maps.Equal(zipped, want) {
		t.Errorf("the zip has %d files, or other ones than the folder", len(zipped))
	}
	visitor.press("Download Tickets.pdf")
	equal(t, string(visitor.downloaded(downloads, "Tickets.pdf")), "ferry")
	visitor.enter("Filter", "pho"+chromium.Enter)
	visitor.sees("Photos")
	visitor.press("Photos")
	visitor.awaitThumbnail(photoName(4))
	equal(t, visitor.Text("#trail"), "Summer holiday")
	visitor.press(photoName(2))
	visitor.await(`document.querySelector("dialog img")?.naturalWidth > 0`)
	visitor.press("Close")
	visitor.in("/Summer holiday/Photos")
	visitor.press("More", "Select", photoName(0), photoName(3))
	visitor.inspect("visitor-photos")
	visitor.press("Download zip")
	equal(t, len(visitor.zipped(downloads, "Photos")), 2)
	visitor.Open(address + "Packing%20list.txt")
	visitor.Await(dialog, "sun hat")
}

func testLinkedFiles(u, visitor user) {
	for _, file := range []struct{ name, content, preview string }{
		{"Sunset.png", picture(u.T, 1200), `img")?.naturalWidth > 0`},
		{"Surfing.webm", string(chromium.Evaluate[[]byte](u.Browser, recordVideo)), `video")?.videoWidth > 0`},
		{"Ferry booking.pdf", "ferry", `.is-file")`},
	} {
		u.write(u.T, "anna/kinds/"+file.name, file.content)
		u.visit("/anna/kinds")
		address := u.linkTo(file.name)
		visitor.Open(address)
		visitor.await(`document.querySelector("#file ` + file.preview)
		visitor.inspect("visitor-" + file.name)
		visitor.Open(address[:strings.LastIndex(address, "/")-1]) // cut off within the secret
		visitor.awaitPlainPage()
	}
	visitor.inspect("visitor-gone")
}

func testLinkedHostileNames(u, visitor user) {
	const markup = `<img src=x onerror=alert(1)><b id=injected>`
	for name, shown := range map[string]string{markup: markup, "two\nlines\u202e": `two\u000alines\u202e`,
		"caf\xe9": `caf\xE9`, `..#1? 100%25 \..\ &+;'"`: `..#1? 100%25 \..\ &+;'"`, "שלום 語": "שלום 語",
		strings.Repeat("W", 251): strings.Repeat("W", 251)} {
		u.write(u.T, "anna/names/"+name+"/"+name+".txt", "in "+shown)
		u.visit("/anna/names")
		visitor.Open(u.linkTo(shown))
		visitor.Await("#heading", shown)
		visitor.press(shown + ".txt")
		visitor.Await(dialog+" pre", "in "+shown)
		u.press(shown)
		u.Await("#linked", "This folder has a public link")
		visitor.Open(u.linkTo(shown + ".txt"))
		visitor.Await("#heading", shown+".txt")
		visitor.Await("#file", "in "+shown)
		visitor.checkControls("the link to " + shown)
		u.Await("#entries", "Public link by anna")
		u.press("Account: anna", "Public links")
		u.Await(dialog, shown+".txt")
		if u.is(`document.querySelector("#injected, img")`) || visitor.is(`document.querySelector("#injected, img")`) {
			u.T.Error("a name has become an element")
		}
	}
	u.inspect("links-hostile")
}

func testLinkedHostileContent(u, visitor user) {
	const script = `<script>localStorage.setItem("ran", "yes")</script>`
	for _, file := range []struct{ name, content, preview string }{
		{"a.html", script, `pre")?.textContent.includes("<script>")`},
		{"b.svg", `<svg xmlns="http://www.w3.org/2000/svg" width="40" height="40">` + script + `</svg>`, `img")?.naturalWidth === 40`},
	} {
		u.write(u.T, "anna/content/"+file.name, file.content)
		u.visit("/anna/content")
		address := u.linkTo(file.name)
		visitor.Open(address)
		visitor.await(`document.querySelector("#file ` + file.preview)
		visitor.Open(address + "?fbclid=1") // as a chat program opens it
		visitor.await(`document.querySelector("#file ` + file.preview)
		downloads := visitor.SaveDownloads()
		visitor.Open(address + "?download")
		equal(u.T, string(visitor.downloaded(downloads, file.name)), file.content)
		equal(u.T, visitor.stored(), "{}")
	}
}

// testMarksAndReasons has another account see a link, which then follows a rename and ends with a deletion.
func testMarksAndReasons(u, visitor user) {
	u.addUser(u.T, "ben", "32M")
	u.visit("/shared")
	u.Choose(local(u.T, "Minutes.txt", "agreed"), local(u.T, "Recipes.txt", "soup"))
	u.uploaded("Uploaded 2 files")
	address := u.linkTo("Minutes.txt")
	u.press("Actions for Minutes.txt", "Public link")
	u.Await(dialog, "Existing links", "By anna")
	u.inspect("link-existing")

	ben := visitor
	ben.become("ben")
	ben.visit("/shared")
	ben.Await("#entries li", "Public link by anna")
	ben.inspect("link-mark")
	ben.press("Actions for Minutes.txt", "Public link")
	ben.Await(dialog, "By anna")
	if ben.is(control("End the link to Minutes.txt")) {
		u.T.Error("ben is offered to end anna's link")
	}

	u.press("Cancel", "Actions for Minutes.txt", "Rename")
	u.enter("New name", "Notes.txt"+chromium.Enter)
	u.Await("#entries li", "Notes.txt", "Public link by anna")
	visitor.Open(address)
	visitor.Await("#file", "agreed")
	u.press("Actions for Notes.txt", "Delete", "Delete")
	u.sees("Recipes.txt")
	u.press("Account: anna", "Public links")
	u.Await(dialog+" li:last-child", "Notes.txt", "Ended: ", "deleted")
	chromium.Evaluate[any](u.Browser, `document.querySelector("dialog li.ended").scrollIntoView()`)
	u.inspect("links-ended")
	u.press("Remove the link to Notes.txt")
	u.Await(dialog, "Removed from this list")
	visitor.Navigate("refresh")
	visitor.awaitPlainPage()
}

// testLinkWithoutClipboard has a browser that refuses to copy.
func testLinkWithoutClipboard(u user) {
	u.write(u.T, "anna/clipboard/a.txt", "a")
	u.visit("/anna/clipboard")
	allowCopying := func(state string) {
		must(u.T, u.Session.Do("POST", "/permissions",
			chromium.Object{"descriptor": chromium.Object{"name": "clipboard-write"}, "state": state}, nil))
	}
	allowCopying("denied")
	u.press("Actions for a.txt", "Public link", makeLink)
	u.Await(dialog, "The address is not copied")
	allowCopying("granted")
	u.press("Copy")
	if address := u.copiedAddress(); !strings.HasSuffix(address, "/a.txt") {
		u.T.Errorf("the clipboard has %q", address)
	}
}

// testLinksTurnedOff has a proxy give the share's replies for that state.
func testLinksTurnedOff(u user) {
	u = u.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		if strings.HasSuffix(r.URL.RawQuery, "links") {
			_, _ = io.WriteString(w, `{"isOff":true,"links":[]}`) // the browser has gone
			return
		}
		share.ServeHTTP(w, r)
	})
	u.write(u.T, "anna/off/a.txt", "a")
	u.become("anna")
	u.press("off", "Actions for a.txt", "Public link")
	u.Await(dialog, "has turned public links off")
	u.inspect("link-off")
	u.press("Close", "Account: anna", "Public links")
	u.Await(dialog, "has turned public links off")
}
