package davd

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/auth/account"
	"dfs/posixclient"
	"dfs/share"
	"dfs/tests/support/accounttest"
)

// partedUpload sends the requests of one upload in parts.
type partedUpload struct {
	visitor
	target, id string
}

func (v visitor) parted(target string, id int) partedUpload {
	return partedUpload{visitor: v, target: target, id: fmt.Sprintf("%032x", id)}
}

// post takes a query such as "part&at=0", into which it puts the id.
func (u partedUpload) post(status int, query, body string, headers ...string) string {
	u.Helper()
	verb, rest, _ := strings.Cut(query, "&")
	return u.send(status, fmt.Sprintf("POST %s?%s=%s&%s", u.target, verb, u.id, rest), body, headers...).Body.String()
}

func (u partedUpload) wantStored(query string, want int) {
	u.Helper()
	if got := u.post(http.StatusOK, query, ""); got != fmt.Sprintln(want) {
		u.Errorf("%s: the share has %q bytes, want %d", query, got, want)
	}
}

// sendAll leaves the upload unfinished.
func (u partedUpload) sendAll(content string) {
	u.Helper()
	u.wantStored(fmt.Sprint("begin&size=", len(content)), 0)
	u.post(http.StatusNoContent, "part&at=0", content)
}

// unfinishedNames returns what a mount shows in a hidden directory.
func (v visitor) unfinishedNames(top string) (names []string) {
	dir, err := v.OpenHidden(top, share.Uploads)
	must(v.T, err)
	entries, err := dir.Files.ReadDir("/")
	must(v.T, err)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func (h *household) testPartsInAnyOrder(t *testing.T) {
	h.Add(t, "olga")
	olga := h.visit(t, "olga")
	u := olga.parted("/olga/parted", 1)
	u.post(http.StatusGone, "part&at=0", "abc")
	u.wantStored("begin&size=6", 0)
	u.post(http.StatusRequestedRangeNotSatisfiable, "part&at=3", "def")
	u.post(http.StatusNoContent, "part&at=0", "abc")
	u.post(http.StatusNoContent, "part&at=0", "xy")
	u.post(http.StatusRequestedRangeNotSatisfiable, "finish&size=6", "")
	olga.send(http.StatusNotFound, "GET /olga/parted", "")
	u.wantStored("begin&size=6", 3)
	u.post(http.StatusNoContent, "part&at=1", "??def")
	u.post(http.StatusCreated, "finish&size=6", "", "X-OC-Mtime: 1000")
	u.post(http.StatusGone, "part&at=6", "late")
	u.post(http.StatusGone, "finish&size=6", "")
	u.post(http.StatusPreconditionFailed, "begin&size=6", "", "If-None-Match: *")
	olga.wantContent("/olga/parted", "abcdef")
	if state := olga.send(http.StatusOK, "GET /olga/parted?state", "").Body.String(); !strings.Contains(state, `"size":6,"modified":1000,`) {
		t.Errorf("the state is %s", state)
	}

	for _, query := range []string{"begin", "begin&size=-1", "part&at=x", "finish&size=1e3"} {
		u.post(http.StatusBadRequest, query, "")
	}
	olga.send(http.StatusBadRequest, "POST /olga/parted?begin=short&size=1", "")
	olga.send(http.StatusBadRequest, fmt.Sprintf("GET /olga/parted?digest=%s&at=0&size=%d", u.id, digestBytesMax+1), "")
	u.post(http.StatusInsufficientStorage, fmt.Sprint("begin&size=", quotaBytes+1), "")
	olga.parted("/olga/missing/file", 1).post(http.StatusConflict, "begin&size=1", "")
	olga.parted("/ben/file", 1).post(http.StatusForbidden, "begin&size=1", "")
	if names := olga.unfinishedNames("/olga"); len(names) > 0 {
		t.Errorf("refused uploads have left %q", names)
	}
}

func (h *household) testPartsAreTakenOver(t *testing.T) {
	anna := h.visit(t, "anna")
	first, second := anna.parted("/anna/taken", 2), anna.parted("/anna/taken", 3)
	first.sendAll("abc")
	for range 2 { // the first reply may be lost
		second.wantStored("begin&size=6&from="+first.id, 3)
	}
	first.post(http.StatusGone, "part&at=3", "xyz")
	digest := anna.send(http.StatusOK, "GET /anna/taken?digest="+second.id+"&at=1&size=2", "").Body.String()
	if want := fmt.Sprintf("\"%x\"\n", sha256.Sum256([]byte("bc"))); digest != want {
		t.Errorf("the digest is %s, want %s", digest, want)
	}

	// A part that is still arriving must not reach the file after the takeover.
	arriving := []change{{path: "/.dfs/" + anna.unfinishedNames("/anna")[0]}}
	must(t, h.share.locks.begin(arriving, "anna", nil))
	if reply := anna.send(http.StatusLocked, "POST /anna/taken?begin="+first.id+"&size=6&from="+second.id, ""); reply.Header().Get("Retry-After") == "" {
		t.Error("the page would not try again")
	}
	h.share.locks.end(arriving)

	second.post(http.StatusNoContent, "discard", "")
	second.post(http.StatusNoContent, "discard", "")
	second.post(http.StatusGone, "part&at=3", "def")
}

// hookedReader calls hook before its first byte.
type hookedReader struct {
	io.Reader
	hook func()
}

func (r *hookedReader) Read(p []byte) (int, error) {
	if hook := r.hook; hook != nil {
		r.hook = nil
		hook()
	}
	return r.Reader.Read(p)
}

// A part that lands after the page has compared the stored bytes would mix two files.
func (h *household) testATakeoverWaitsForAnotherShare(t *testing.T) {
	anna := h.visit(t, "anna")
	elsewhere := visitor{t, anna.User, New(h.share.Options)}
	first, second := anna.parted("/anna/two-shares", 10), elsewhere.parted("/anna/two-shares", 11)
	first.sendAll("abc")
	takeover := "begin&size=6&from=" + first.id
	body := &hookedReader{Reader: strings.NewReader("def"), hook: func() { second.post(http.StatusLocked, takeover, "") }}
	part := httptest.NewRequestWithContext(t.Context(), http.MethodPost, first.target+"?part="+first.id+"&at=3", body)
	part.SetBasicAuth("anna", accounttest.Password)
	h.share.ServeHTTP(httptest.NewRecorder(), part)
	second.wantStored(takeover, 6)
	second.post(http.StatusNoContent, "discard", "")
}

// hookedReply calls hook before each access to the headers.
type hookedReply struct {
	*httptest.ResponseRecorder
	hook func()
}

func (r hookedReply) Header() http.Header {
	r.hook()
	return r.ResponseRecorder.Header()
}

// sendHooked is send without a body, and with a hookedReply.
func (v visitor) sendHooked(status int, line string, hook func()) {
	v.Helper()
	method, target, _ := strings.Cut(line, " ")
	request := httptest.NewRequestWithContext(v.Context(), method, target, nil)
	request.SetBasicAuth(v.Account, accounttest.Password)
	reply := hookedReply{ResponseRecorder: httptest.NewRecorder(), hook: hook}
	v.share.ServeHTTP(reply, request)
	if reply.Code != status {
		v.Errorf("%s: got %d, want %d", line, reply.Code, status)
	}
}

// No link crosses the border of a quota, so the replaced file leaves its name before the upload takes it.
func (h *household) testAnUploadSparesANewcomer(t *testing.T) {
	h.Add(t, "rita")
	rita := h.visit(t, "rita")
	const name = "/rita/limited/film"
	accounttest.Write(t, rita.Files, name)
	h.limit(t, "/rita/limited")
	u := rita.parted(name, 12)
	u.sendAll("new")
	for _, line := range []string{"POST " + name + "?finish=" + u.id + "&size=3&trash", "PUT " + name + "?trash"} {
		rita.sendHooked(http.StatusPreconditionFailed, line, func() {
			if _, err := rita.Files.Lstat(name); isMissing(err) {
				must(t, rita.Files.WriteFile(name, []byte("from a mount"), 0o600))
			}
		})
		rita.wantContent(name, "from a mount")
		h.WantNames(t, "/rita/limited", "film")
	}
	rita.wantTrash("/rita", name, name)
}

// A rename without a reply may take effect later, so the old file must stay in the trash. A refused one cannot.
func (h *household) testAFinishWhoseRenameFails(t *testing.T) {
	h.Add(t, "sven")
	sven := h.visit(t, "sven")
	const name = "/sven/films/film"
	files, entries := sven.Files, sven.trashDir("/sven")+"/files"
	accounttest.Write(t, files, name)
	u := sven.parted(name, 13)
	u.sendAll("new")
	finish := func(status int, beforeRename func()) {
		sven.sendHooked(status, "POST "+name+"?finish="+u.id+"&size=3&trash", func() {
			sven.Files = files
			if kept, _ := files.ReadDir(entries); len(kept) > 0 && beforeRename != nil {
				beforeRename()
				beforeRename = nil
			}
		})
	}
	finish(http.StatusForbidden, func() { must(t, files.Chmod("/sven/films", 0o500)) })
	sven.wantTrash("/sven")
	must(t, files.Chmod("/sven/films", 0o700))

	timedOut, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	finish(http.StatusServiceUnavailable, func() { sven.Files = files.WithContext(timedOut) })
	sven.wantTrash("/sven", name)
	u.wantStored("begin&size=3", 3)
}

func (h *household) testPartsArePrivate(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	annas, bens := anna.parted("/shared/surprise", 4), ben.parted("/shared/surprise", 4)
	annas.sendAll("abc")
	bens.post(http.StatusGone, "part&at=3", "x")
	bens.post(http.StatusGone, "finish&size=3", "")
	bens.post(http.StatusNoContent, "discard", "")
	ben.send(http.StatusGone, "GET /shared/surprise?digest="+annas.id+"&at=0&size=3", "")
	thief := ben.parted("/shared/surprise", 5)
	thief.wantStored("begin&size=3&from="+annas.id, 0)
	thief.post(http.StatusNoContent, "discard", "")
	if name := anna.unfinishedNames("/shared")[0]; strings.Contains(name, "surprise") || strings.Contains(name, annas.id) {
		t.Errorf("the name %s reveals the upload", name)
	}
	hidden := fmt.Sprint("/shared/", share.Uploads, account.SharedGID, "/")
	if listing := ben.send(http.StatusOK, "GET "+hidden+"?list", "").Body.String(); !strings.Contains(listing, `"entries":[]`) {
		t.Errorf("ben sees %s", listing)
	}
	annas.post(http.StatusCreated, "finish&size=3", "")
	ben.wantContent("/shared/surprise", "abc")
}

func (v visitor) permissions(name string) string {
	info, err := v.Files.Stat(name)
	must(v.T, err)
	stat, _ := posixclient.StatOf(info)
	attributes, err := v.Files.Listxattr(name)
	must(v.T, err)
	return fmt.Sprint(info.Mode(), stat.UID, stat.GID, attributes)
}

func (h *household) testPartsEndAsAPutDoes(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	accounttest.Write(t, anna.Files, "/anna/parts quota/other")
	_, err := h.Admin.SetQuota(t.Context(), account.Root+"/anna/parts quota", admin.QuotaLimits{Files: new(uint64(100))})
	must(t, err)
	for _, dir := range []string{"/anna", "/shared", "/anna/parts quota"} {
		target := strings.ReplaceAll(dir, " ", "%20")
		anna.send(http.StatusCreated, "PUT "+target+"/whole", "old")
		u := anna.parted(target+"/in-parts", 6)
		u.sendAll("new")
		u.post(http.StatusCreated, "finish&size=3", "", "If-None-Match: *")
		if got, want := anna.permissions(dir+"/in-parts"), anna.permissions(dir+"/whole"); got != want {
			t.Errorf("in %s, the file has %s, but that of a PUT %s", dir, got, want)
		}
	}

	must(t, anna.Files.Setxattr("/shared/whole", "user.tag", []byte("kept"), 0))
	want := anna.permissions("/shared/whole")
	u := anna.parted("/shared/whole", 7)
	u.sendAll("new")
	u.post(http.StatusPreconditionFailed, "finish&size=3", "", "If-None-Match: *")
	u.post(http.StatusPreconditionFailed, "finish&size=3", "", `If-Match: "other"`)
	token := ben.send(http.StatusOK, "LOCK /shared/whole", exclusive).Header().Get("Lock-Token")
	u.post(http.StatusLocked, "finish&size=3", "")
	ben.send(http.StatusNoContent, "UNLOCK /shared/whole", "", "Lock-Token: "+token)
	anna.wantContent("/shared/whole", "old")
	u.post(http.StatusCreated, "finish&size=3", "")
	anna.wantContent("/shared/whole", "new")
	if got := anna.permissions("/shared/whole"); got != want {
		t.Errorf("the file has %s, but the replaced one had %s", got, want)
	}

	u = anna.parted("/anna/whole", 8)
	u.sendAll("new")
	must(t, anna.Files.Chmod("/anna/whole", 0o444))
	u.post(http.StatusForbidden, "finish&size=3", "")
	anna.parted("/anna/parts%20quota", 8).post(http.StatusMethodNotAllowed, "finish&size=3", "")
	anna.wantContent("/anna/whole", "old")
}

func (h *household) testPartsExpire(t *testing.T) {
	h.Add(t, "paul")
	paul := h.visit(t, "paul")
	u := paul.parted("/paul/film", 9)
	u.sendAll("abc")
	dir, err := paul.OpenHidden("/paul", share.Uploads)
	must(t, err)
	must(t, dir.Files.WriteFile("own file", nil, os.ModePerm))
	wantNames := func(want int) {
		t.Helper()
		if names := paul.unfinishedNames("/paul"); len(names) != want {
			t.Errorf("the hidden directory has %q, want %d names", names, want)
		}
	}
	h.share.expire(t.Context(), paul.User, time.Now().Add(2*unfinishedLife)) // only the share's clock is ahead
	wantNames(2)
	_, err = abandoned{}.remove(t.Context(), paul.User, "/paul")
	must(t, err)
	wantNames(1)

	u.sendAll("abc")
	bens := h.visit(t, "ben").parted("/shared/film", 9)
	bens.sendAll("abc")
	x := &exchange{user: paul.User, sentPath: "/paul/other", http: httptest.NewRequest(http.MethodPut, "/", nil)}
	if freeRoomAfter(x, syscall.EDQUOT, 0) != syscall.EDQUOT {
		t.Error("an app's refusal has changed")
	}
	x.http.Header.Set("Origin", "https://example.com")
	if freeRoomAfter(x, syscall.EDQUOT, time.Minute) != syscall.EDQUOT || freeRoomAfter(x, syscall.EIO, 0) != syscall.EIO {
		t.Error("an upload was removed that is running, or although there is room")
	}
	if err := freeRoomAfter(x, syscall.EDQUOT, 0); err != errRoomFreed {
		t.Errorf("a full quota gives %v", err)
	}
	x.sentPath = "/shared/other"
	_ = freeRoomAfter(x, syscall.EDQUOT, 0) // Ben's upload shows the outcome
	bens.wantStored("begin&size=3", 3)
	bens.post(http.StatusNoContent, "discard", "")
	wantNames(1)
}

func (h *household) testDigestOfAFile(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	must(t, anna.Files.WriteFile("/anna/digested", []byte("0abc4"), 0o600))
	const line = "GET /anna/digested?sha256&at=1&size=3"
	if got, want := decode[string](anna, http.StatusOK, line), fmt.Sprintf("%x", sha256.Sum256([]byte("abc"))); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
	ben.send(http.StatusForbidden, line, "")
	anna.send(http.StatusBadRequest, "GET /anna/digested?sha256&at=-1&size=3", "")
	anna.send(http.StatusBadRequest, "GET /anna/digested?sha256&at=0&size=99999999", "")
	anna.send(http.StatusNotFound, "GET /anna/missing?sha256&at=0&size=3", "")
}
