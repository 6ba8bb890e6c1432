package davd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/internal/auth/account"
	"dfs/share"
	"dfs/tests/support/accounttest"
	"dfs/tests/support/expect"
)

// household is a share with accounts on a real node.
type household struct {
	*accounttest.Cluster
	share *Server
}

var must = expect.NoError

func TestHousehold(t *testing.T) {
	t.Parallel()
	h := startHousehold(t, "anna", "ben")
	t.Run("top folders are not emptied", h.testTopFoldersAreNotEmptied)
	t.Run("locks in a home are private", h.testLocksInAHomeArePrivate)
	t.Run("locks end with the login", h.testLocksEndWithTheLogin)
	t.Run("a refusal at the top names the folders", h.testARefusalAtTheTopNamesTheFolders)
	t.Run("a quota is private", h.testAQuotaIsPrivate)
	t.Run("a password outlasts other changes", h.testAPasswordOutlastsOtherChanges)
	t.Run("the trash", h.testTrash)
	t.Run("cookies", h.testCookies)
	t.Run("logins outlast a restart", h.testLoginsOutlastARestart)
	t.Run("logins without a usable directory", h.testLoginsWithoutAUsableDirectory)
	t.Run("a zip's content", h.testZipContent)
	t.Run("a zip unpacks everywhere", h.testZipUnpacksEverywhere)
	t.Run("zips are limited", h.testZipsAreLimited)
	t.Run("a zip of a selection", h.testZipOfASelection)
	t.Run("bad selections", h.testBadSelections)
	t.Run("a search by name", h.testSearchByName)
	t.Run("a search by words", h.testSearchByWords)
	t.Run("a streamed search", h.testAStreamedSearch)
	t.Run("searches are limited", h.testSearchesAreLimited)
	t.Run("a search needs permissions", h.testASearchNeedsPermissions)
	t.Run("folders change during a search", h.testFoldersChangeDuringASearch)
	t.Run("a search of snapshots", h.testASearchOfSnapshots)
	t.Run("a search fetches only names", h.testASearchFetchesOnlyNames)
	t.Run("thumbnails", h.testThumbnails)
	t.Run("copies keep dates", h.testCopiesKeepDates)
	t.Run("dates outside a format's range", h.testDatesOutsideAFormatsRange)
	t.Run("the digest of a file", h.testDigestOfAFile)
	t.Run("snapshots", h.testSnapshots)
	t.Run("renamed folders", h.testRenamedFolders)
	t.Run("a folder's private past", h.testAFoldersPrivatePast)
	t.Run("versions follow a file", h.testVersionsFollowAFile)
	t.Run("a file's private past", h.testAFilesPrivatePast)
	t.Run("undo takes only what was moved", h.testUndoTakesOnlyWhatWasMoved)
	t.Run("only own uploads are listed", h.testOnlyOwnUploadsAreListed)
	t.Run("planted uploads", h.testPlantedUploads)
	t.Run("forged places", h.testForgedPlaces)
	t.Run("unicode forms", h.testUnicodeForms)
	t.Run("announced uploads", h.testAnnouncedUploads)
	t.Run("a replaced file inherits no ACL", h.testAReplacedFileInheritsNoACL)
	t.Run("a blind upload", h.testRefusalOfABlindUpload)
	t.Run("a stalled upload", h.testStalledUpload)
	t.Run("parts in any order", h.testPartsInAnyOrder)
	t.Run("parts are taken over", h.testPartsAreTakenOver)
	t.Run("a takeover waits for another share", h.testATakeoverWaitsForAnotherShare)
	t.Run("an upload spares a newcomer", h.testAnUploadSparesANewcomer)
	t.Run("a finish whose rename fails", h.testAFinishWhoseRenameFails)
	t.Run("parts are private", h.testPartsArePrivate)
	t.Run("parts end as a PUT does", h.testPartsEndAsAPutDoes)
	t.Run("parts expire", h.testPartsExpire)
	t.Run("a running share expires", h.testARunningShareExpires)
}

// visitor sends the requests of an account.
type visitor struct {
	*testing.T
	*share.User
	share *Server
}

func (h *household) visit(t *testing.T, name string) visitor {
	t.Helper()
	user, err := h.share.Accounts.ByPassword(t.Context(), share.Peer(""), name, accounttest.Password)
	must(t, err)
	return visitor{t, user, h.share}
}

// send takes a line such as "COPY /a", and headers such as "Destination: /b".
func send(t *testing.T, share *Server, status int, line, body string, headers ...string) *httptest.ResponseRecorder {
	t.Helper()
	method, target, _ := strings.Cut(line, " ")
	request := httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body))
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Add(name, value)
	}
	reply := httptest.NewRecorder()
	share.ServeHTTP(reply, request)
	if reply.Code != status {
		t.Errorf("%s %q: got %d %.100s, want %d", line, headers, reply.Code, reply.Body, status)
	}
	return reply
}

func (v visitor) send(status int, line, body string, headers ...string) *httptest.ResponseRecorder {
	v.Helper()
	login := http.Request{Header: http.Header{}}
	login.SetBasicAuth(v.Account, accounttest.Password)
	return send(v.T, v.share, status, line, body, append(headers, "Authorization: "+login.Header.Get("Authorization"))...)
}

func (h *household) testTopFoldersAreNotEmptied(t *testing.T) {
	anna := h.visit(t, "anna")
	accounttest.Write(t, anna.Files, "/anna/dir/a", "/shared/dir/s", "/shared/limited/l")
	must(t, anna.Files.Symlink("/", "/anna/dir/top"))
	_, err := h.Admin.SetQuota(t.Context(), account.Root+"/shared/limited", admin.QuotaLimits{Files: new(uint64(100))})
	must(t, err)
	for _, c := range []struct{ line, to string }{
		{"DELETE /anna", ""}, {"DELETE /shared/", ""}, {"DELETE /anna/dir/top/shared", ""},
		{"COPY /anna/dir", "/shared/"}, {"MOVE /anna/dir", "/shared"}, {"COPY /anna/dir/a", "/shared/"},
		{"COPY /shared/dir", "/anna/"}, {"MOVE /shared/dir", "/anna"}, {"COPY /anna/dir", "/anna/dir/top/shared"},
		{"MOVE /anna", "/shared/limited"}, {"MOVE /anna", "/shared/new"}, {"COPY /shared/dir", "/ben"},
	} {
		anna.send(http.StatusForbidden, c.line, "", "Destination: "+c.to)
		for dir, want := range map[string]string{
			"/anna": "dir", "/anna/dir": "a top", "/shared": "dir limited", "/shared/dir": "s", "/shared/limited": "l",
		} {
			h.WantNames(t, dir, want)
		}
		if t.Failed() {
			return
		}
	}
	anna.send(http.StatusNoContent, "MOVE /shared/dir", "", "Destination: /shared/limited")
	anna.send(http.StatusCreated, "COPY /anna", "", "Destination: /shared/copy")
	h.WantNames(t, "/shared/limited", "s")
}

const exclusive = `<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>`

func (h *household) testLocksInAHomeArePrivate(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	token := anna.send(http.StatusCreated, "LOCK /anna/locked", exclusive).Header().Get("Lock-Token")
	accounttest.Write(t, ben.Files, "/ben/file")
	for _, name := range []string{"/anna/locked", "/anna/missing", "/anna"} {
		ben.send(http.StatusForbidden, "DELETE "+name, "")
		ben.send(http.StatusForbidden, "LOCK "+name, exclusive)
		ben.send(http.StatusForbidden, "MOVE "+name, "", "Destination: /ben/new")
		ben.send(http.StatusForbidden, "COPY /ben/file", "", "Destination: "+name)
	}
	anna.send(http.StatusNoContent, "UNLOCK /anna/locked", "", "Lock-Token: "+token)

	anna.send(http.StatusForbidden, "LOCK /shared/", exclusive)
	token = anna.send(http.StatusCreated, "LOCK /shared/locked", exclusive).Header().Get("Lock-Token")
	ben.send(http.StatusConflict, "UNLOCK /shared/locked", "", "Lock-Token: "+token)
	ben.send(http.StatusPreconditionFailed, "PUT /shared/locked", "", "If: ("+token+")")
	ben.send(http.StatusLocked, "PUT /shared/locked", "")
	anna.send(http.StatusCreated, "PUT /shared/locked", "", "If: ("+token+")")
}

func (h *household) testLocksEndWithTheLogin(t *testing.T) {
	h.Add(t, "dora")
	dora, ben := h.visit(t, "dora"), h.visit(t, "ben")
	dora.send(http.StatusCreated, "MKCOL /shared/blocked", "")
	dora.send(http.StatusOK, "LOCK /shared/blocked", exclusive)
	ben.send(http.StatusLocked, "PUT /shared/blocked/file", "")
	must(t, h.Accounts.Remove(t.Context(), "dora"))
	<-dora.WhileLoggedIn().Done()
	if _, ok := h.share.locks.find("/shared/blocked"); ok {
		t.Error("the lock is still found")
	}
	ben.send(http.StatusCreated, "PUT /shared/blocked/file", "")
}

func (h *household) testCookies(t *testing.T) {
	const isForm = "Content-Type: application/x-www-form-urlencoded"
	cookieOf := func(reply *httptest.ResponseRecorder) string {
		cookie, err := http.ParseSetCookie(reply.Header().Get("Set-Cookie"))
		must(t, err)
		return "Cookie: " + cookie.Name + "=" + cookie.Value
	}
	logIn := func(headers ...string) string {
		form := url.Values{"name": {"Cleo"}, "password": {accounttest.Password}}.Encode()
		return cookieOf(send(t, h.share, http.StatusNoContent, "POST /.dfs/login", form, append(headers, isForm)...))
	}
	list := func(status int, cookie string) { send(t, h.share, status, "GET /cleo/?list", "", cookie) }
	h.Add(t, "cleo")
	replaced, left, phone := logIn(), logIn(), logIn()
	laptop := logIn(replaced)
	list(http.StatusUnauthorized, replaced)
	send(t, h.share, http.StatusNoContent, "POST /.dfs/logout", "", left)
	list(http.StatusUnauthorized, left)
	list(http.StatusOK, phone)
	send(t, h.share, http.StatusForbidden, "PUT /cleo/forged", "", laptop, "Sec-Fetch-Site: same-site")
	send(t, h.share, http.StatusForbidden, "POST /.dfs/logout", "", laptop, "Origin: https://other.example")
	send(t, h.share, http.StatusBadRequest, "POST /.dfs/login", "name="+strings.Repeat("x", formBytesMax), isForm)

	form := "old=" + url.QueryEscape(accounttest.Password) + "&new="
	send(t, h.share, http.StatusBadRequest, "POST /.dfs/password", form+"short", laptop, isForm)
	renewed := cookieOf(send(t, h.share, http.StatusNoContent, "POST /.dfs/password", form+"battery+staple", laptop, isForm))
	list(http.StatusUnauthorized, phone)
	list(http.StatusUnauthorized, laptop)
	list(http.StatusOK, renewed)
}

// history returns each version as its name and its content.
func (v visitor) history(target string) (versions []string) {
	v.Helper()
	found := decode[history](v, http.StatusOK, "GET "+target)
	for _, version := range found.Versions {
		versions = append(versions, version.Name+"="+v.send(http.StatusOK, "GET "+version.Href, "").Body.String())
	}
	return versions
}

func (h *household) testSnapshots(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	accounttest.Write(t, anna.Files, "/anna/old/renamed")
	for i, content := range []string{"first", "", "second", "current"} {
		if content != "" {
			anna.send(http.StatusCreated, "PUT /anna/old/file", content)
			anna.send(http.StatusCreated, "PUT /anna/old/l%F6st", content)
		}
		_, err := h.Admin.CreateSnapshot(t.Context(), fmt.Sprint("s", i))
		must(t, err)
	}
	anna.send(http.StatusNoContent, "DELETE /anna/old/l%F6st", "")
	anna.send(http.StatusCreated, "MOVE /anna/old/renamed", "", "Destination: /anna/old/new")
	for target, want := range map[string]string{
		"/anna/old/file?versions": "[file=second file=first]", "/anna/old/?deleted": "[l%F6st=current]",
	} {
		if got := fmt.Sprint(anna.history(target)); got != want {
			t.Errorf("%s gives %s", target, got)
		}
		ben.send(http.StatusForbidden, "GET "+target, "")
	}
	anna.send(http.StatusPreconditionFailed, "COPY /.dfs/snapshots/s0/anna/old/file", "", "Destination: /anna/old/file", "Overwrite: F")

	must(t, h.Homes.Rename("/anna", "/gone"))
	defer func() { must(t, h.Homes.Rename("/gone", "/anna")) }()
	for _, target := range []string{"/?deleted", "/anna/old/file?versions"} {
		if got := ben.history(target); len(got) > 0 {
			t.Errorf("%s shows ben %q", target, got)
		}
	}
}
