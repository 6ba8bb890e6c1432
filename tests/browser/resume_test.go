package browser

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dfs/share"
	"dfs/tests/harness"
	"dfs/tests/support/chromium"
)

const (
	mebibyte = 1 << 20
	waiting  = "Waiting for the server"
)

// behind returns the same user behind a proxy, whose handler decides what reaches the share.
func (u user) behind(handle func(w http.ResponseWriter, r *http.Request, share http.Handler)) user {
	target, err := url.Parse(u.url)
	must(u.T, err)
	share := httputil.NewSingleHostReverseProxy(target)
	share.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} // the share has signed its own
	share.ErrorLog = log.New(io.Discard, "", 0)
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, share) }))
	proxy.Config.ErrorLog = share.ErrorLog
	proxy.StartTLS()
	u.T.Cleanup(func() {
		proxy.CloseClientConnections()
		proxy.Close()
	})
	proxied := *u.site
	proxied.url = proxy.URL
	u.site = &proxied
	return u
}

// refuse reads the body first, as nginx does.
func refuse(w http.ResponseWriter, r *http.Request, status int) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.WriteHeader(status)
}

func (u user) hasNoUnfinishedUploads() {
	u.T.Helper()
	u.lists(u.T, fmt.Sprint("anna/", share.Uploads, u.uids["anna"]))
}

// testUnreliableProxy has a proxy with nginx's default cap, which stalls once and loses each file's last reply.
func testUnreliableProxy(u user) {
	t := u.T
	u.write(t, "anna/proxy/replaced.txt", "old")
	var published sync.Map
	var hasStalled atomic.Bool
	u = u.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		switch query := r.URL.Query(); {
		case r.ContentLength > mebibyte:
			refuse(w, r, http.StatusRequestEntityTooLarge)
		case query.Has("part") && query.Get("at") != "0" && !hasStalled.Swap(true):
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		case r.Method == http.MethodPut || query.Has("finish"):
			if _, isSecond := published.LoadOrStore(r.URL.Path, true); isSecond {
				t.Errorf("%s was stored twice", r.URL.Path)
			}
			share.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusGatewayTimeout)
		default:
			share.ServeHTTP(w, r)
		}
	})
	u.visit("/anna/proxy")
	// The page's long timers can then be fired at once.
	chromium.Evaluate[bool](u.Browser, `(window.longTimers = [], window.setTimeout = ((set) => (run, millis) => {
		if (millis >= 20000) longTimers.push(run);
		return set(run, millis);
	})(setTimeout), true)`)
	film := large[:5*mebibyte+7]
	u.Choose(local(t, "film.bin", film))
	u.Until("the proxy stalls", hasStalled.Load)
	chromium.Evaluate[bool](u.Browser, `(longTimers.at(-1)(), true)`)
	u.uploaded("Uploaded 1 file")
	u.holds(t, "anna/proxy/film.bin", film)

	photo := large[:2*mebibyte]
	u.Choose(local(t, "replaced.txt", "the new one"), local(t, "photo.bin", photo), local(t, "empty.txt", ""))
	u.press("Replace")
	u.uploaded("Uploaded 3 files", "Look for it in the trash")
	u.lists(t, "anna/proxy", "empty.txt", "film.bin", "photo.bin", "replaced.txt")
	u.holds(t, "anna/proxy/photo.bin", photo)
	u.holds(t, "anna/proxy/replaced.txt", "the new one")
	u.hasNoUnfinishedUploads()
}

// testReload leaves the page while a file waits for its name.
func testReload(u user) {
	t := u.T
	u.write(t, "anna/reload/", "")
	var canFinish atomic.Bool
	var sentBytes atomic.Int64
	u = u.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		sentBytes.Add(r.ContentLength)
		if r.URL.Query().Has("finish") && !canFinish.Load() {
			refuse(w, r, http.StatusBadGateway)
		} else {
			share.ServeHTTP(w, r)
		}
	})
	interrupt := func(files ...string) {
		canFinish.Store(false)
		u.visit("/anna/reload")
		u.Choose(files...)
		u.Await("#sending", waiting)
		u.Await("#uploads h2", fmt.Sprintf("Uploading %d of", len(files)))
		u.leaveUploads("/anna/reload")
		canFinish.Store(true)
		sentBytes.Store(0)
	}
	film := large[:9*mebibyte]
	files := []string{local(t, "first.txt", "first"), local(t, "film.bin", film)}
	interrupt(files...)
	u.lists(t, "anna/reload", "first.txt")
	u.Choose(files...)
	u.uploaded("Uploaded 1 file; 1 file was there already")
	u.holds(t, "anna/reload/film.bin", film)
	equal(t, sentBytes.Load(), 0)

	other := film[:len(film)-2] + "!!"
	twins := []string{local(t, "twin.bin", film), local(t, "twin.bin", other)}
	for _, twin := range twins {
		must(t, os.Chtimes(twin, time.Unix(1e9, 0), time.Unix(1e9, 0)))
	}
	interrupt(twins[0])
	u.Choose(twins[1])
	u.uploaded("Uploaded 1 file")
	u.holds(t, "anna/reload/twin.bin", other)
	u.hasNoUnfinishedUploads()

	canFinish.Store(false)
	u.Choose(local(t, "cancelled.bin", film))
	u.Await("#sending", waiting)
	u.press("Cancel")
	u.uploaded("Uploaded 0 of 1 file", "cancelled")
	u.hasNoUnfinishedUploads()
}

// leaveUploads visits a folder as a user who confirms that the page is to be left.
func (u user) leaveUploads(folder string) {
	chromium.Evaluate[bool](u.Browser, `(BeforeUnloadEvent.prototype.preventDefault = () => {}, true)`)
	u.visit(folder)
}

// firstParts is a proxy that passes only the first part of each file, unless it is open.
type firstParts struct{ isOpen, hasRefused, hasStartedOver atomic.Bool }

func (p *firstParts) handle(w http.ResponseWriter, r *http.Request, share http.Handler) {
	query := r.URL.Query()
	switch isFirst := query.Get("at") == "0"; {
	case !query.Has("part"):
	case isFirst:
		p.hasStartedOver.Store(p.hasRefused.Load())
	case !p.isOpen.Load():
		p.hasRefused.Store(true)
		refuse(w, r, http.StatusBadGateway)
		return
	}
	share.ServeHTTP(w, r)
}

func testReloadHalfway(u user) {
	t := u.T
	u.write(t, "anna/halfway/", "")
	var proxy firstParts
	u = u.behind(proxy.handle)
	u.visit("/anna/halfway")
	film := local(t, "film.bin", large)
	u.Choose(film)
	u.Until("the second part is refused", proxy.hasRefused.Load)
	u.leaveUploads("/anna/halfway")
	proxy.isOpen.Store(true)
	u.Choose(film)
	u.uploaded("Uploaded 1 file")
	u.holds(t, "anna/halfway/film.bin", large)
	equal(t, proxy.hasStartedOver.Load(), false)
}

// twoVersions returns files of one size and time. If the second replaces the first, Chromium reads the new bytes, as
// Firefox always does.
func twoVersions(t *testing.T, old, edited string) (oldPath, editedPath string) {
	oldPath, editedPath = local(t, "film.bin", old), local(t, "film.bin", edited)
	for _, version := range []string{oldPath, editedPath} {
		must(t, os.Chtimes(version, time.Unix(1e9, 0), time.Unix(1e9, 0)))
	}
	return oldPath, editedPath
}

// testEditBetweenParts edits a file during an upload in which no request fails.
func testEditBetweenParts(u user) {
	t := u.T
	u.write(t, "anna/smooth/", "")
	film, editedFilm := twoVersions(t, large, strings.ToUpper(large))
	edit := sync.OnceValue(func() error { return os.Rename(editedFilm, film) })
	u = u.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		share.ServeHTTP(w, r)
		if r.URL.Query().Has("part") {
			_ = edit() // checked below
		}
	})
	u.visit("/anna/smooth")
	u.Choose(film)
	u.uploaded("Uploaded 0 of 1 file", "changed or removed on your device")
	must(t, edit())
	u.lists(t, "anna/smooth")
	u.hasNoUnfinishedUploads()
}

func testEditWhileWaiting(u user) {
	t := u.T
	u.write(t, "anna/edited/", "")
	var proxy firstParts
	u = u.behind(proxy.handle)
	u.visit("/anna/edited")
	edited := strings.ToUpper(large)
	film, editedFilm := twoVersions(t, large, edited)
	u.Choose(film)
	u.Until("the second part is refused", proxy.hasRefused.Load)
	must(t, os.Rename(editedFilm, film))
	proxy.isOpen.Store(true)
	u.Await("#uploads h2", "Uploaded")
	u.lists(t, "anna/edited")
	u.press("Try again") // the browser may still have the old size
	u.uploaded("Uploaded 0 of 1 file", "changed or removed on your device")

	u.Choose(film)
	u.uploaded("Uploaded 1 file")
	u.holds(t, "anna/edited/film.bin", edited)
	u.hasNoUnfinishedUploads()
}

// testAddedUploads chooses more files while a film waits. They pass the film, and get neither its answer nor its listing.
func testAddedUploads(u user) {
	t := u.T
	u.write(t, "anna/added/film.bin", "old")
	u.write(t, "anna/added/letter.txt", "old")
	var proxy firstParts
	u = u.behind(proxy.handle)
	u.visit("/anna/added")
	note := local(t, "note.txt", "note")
	u.Choose(local(t, "film.bin", large), note)
	u.press("Do the same for the other files", "Replace")
	u.Await("#uploads h2", "Uploading 2 of 2")
	must(t, os.Remove(u.path("anna/added/note.txt")))

	u.Choose(note)
	u.Await("#uploads h2", "Uploading 3 of 3")
	u.holds(t, "anna/added/note.txt", "note")
	u.Choose(local(t, "letter.txt", "the new one"))
	u.press("Skip")
	u.write(t, "anna/added/film.bin", "a second conflict, for which the film's answer still holds")
	proxy.isOpen.Store(true)
	u.uploaded("Uploaded 3 of 4 files")
	u.holds(t, "anna/added/letter.txt", "old")
}

func testVanishedFile(u user) {
	t := u.T
	u.write(t, "anna/vanished/gone.txt", "old")
	u.visit("/anna/vanished")
	gone := local(t, "gone.txt", "the new one")
	u.Choose(gone)
	u.Await(dialog, "exists already")
	must(t, os.Remove(gone))
	u.press("Replace")
	u.uploaded("Uploaded 0 of 1 file", "changed or removed on your device")
	u.holds(t, "anna/vanished/gone.txt", "old")
}

func testFolderAndUndo(u user) {
	t := u.T
	tree := filepath.Join(t.TempDir(), "trip")
	must(t, os.MkdirAll(tree+"/day 1/evening", 0o755))
	for name, content := range map[string]string{"a.txt": "the new one", "film.bin": large[:5*mebibyte], "day 1/evening/b.txt": "b"} {
		must(t, os.WriteFile(filepath.Join(tree, name), []byte(content), 0o644))
	}
	u.write(t, "anna/folder/trip/a.txt", "old")
	u.write(t, "anna/folder/trip/film.bin", "old film")
	u.visit("/anna/folder")
	u.chooseFolder(tree)
	u.press("Do the same for the other files", "Replace")
	u.Await("#uploads h2", "Uploaded 3 files; replaced 2 files")
	u.inspect("replaced")
	harness.SameTree(t, "the chosen folder", harness.Hashes(t, tree), harness.Hashes(t, u.path("anna/folder/trip")))
	if text := u.Text("#uploads ul"); strings.TrimSpace(text) != "" {
		t.Errorf("the panel says %q", text)
	}
	u.press("Undo the replacements")
	u.Await("#notice", "Restored 2 replaced files")
	u.lists(t, "anna/folder/trip", "a.txt", "day 1", "film.bin")
	u.holds(t, "anna/folder/trip/a.txt", "old")
	u.holds(t, "anna/folder/trip/film.bin", "old film")
}

// testCloudflareErrors has a proxy that replies with one of its own statuses to each upload's first request.
func testCloudflareErrors(u user) {
	t := u.T
	u.write(t, "anna/cloudflare/", "")
	var status atomic.Int64
	u = u.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		if r.Method == http.MethodGet || status.Load() == 0 {
			share.ServeHTTP(w, r)
		} else {
			refuse(w, r, int(status.Swap(0)))
		}
	})
	u.visit("/anna/cloudflare")
	for name, code := range map[string]int64{"a.txt": 520, "b.txt": 524, "c.txt": 530} {
		status.Store(code)
		u.Choose(local(t, name, name))
		u.uploaded("Uploaded 1 file")
		u.holds(t, "anna/cloudflare/"+name, name)
	}
	status.Store(524)
	u.press("Actions for a.txt", "Delete", "Delete")
	u.Await(dialog, "may have been deleted")
}
