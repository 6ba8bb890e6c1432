package davd

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/internal/client/fileconn"
	"dfs/share"
	"dfs/tests/support/accounttest"
)

const formType = "Content-Type: application/x-www-form-urlencoded"

// freshShare returns a share that knows only what loginsDir holds.
func (h *household) freshShare(t *testing.T, loginsDir string) *Server {
	log := slog.New(slog.DiscardHandler)
	accounts, err := share.OpenAccounts(t.Context(), h.Target, time.Minute, fileconn.Privileges{}, log)
	must(t, err)
	t.Cleanup(accounts.Close)
	return New(Options{Accounts: accounts, LoginsDir: loginsDir, Log: log})
}

// browserCookie logs in, and returns the cookie's value.
func browserCookie(t *testing.T, server *Server, name string) string {
	form := url.Values{"name": {name}, "password": {accounttest.Password}}.Encode()
	cookie, err := http.ParseSetCookie(send(t, server, http.StatusNoContent, "POST /.dfs/login", form, formType).Header().Get("Set-Cookie"))
	must(t, err)
	return cookie.Value
}

func cookieHeader(value string) string { return "Cookie: " + cookieName + "=" + value }

func (h *household) testLoginsOutlastARestart(t *testing.T) {
	h.Add(t, "lena")
	dir := filepath.Join(t.TempDir(), "logins")
	server := h.freshShare(t, dir)
	list := func(status int, cookie string) {
		t.Helper()
		send(t, server, status, "GET /lena/?list", "", cookieHeader(cookie))
	}
	logIn := func() string { return browserCookie(t, server, "lena") }
	kept, left, leftLater, damaged := logIn(), logIn(), logIn(), logIn()
	send(t, server, http.StatusNoContent, "POST /.dfs/logout", "", cookieHeader(left))
	must(t, os.Truncate(loginFiles(dir).pathOf(digestOf(damaged)), 20))
	saved, err := os.ReadFile(loginFiles(dir).pathOf(digestOf(kept)))
	must(t, err)
	if sealed := server.cookies.byDigest[digestOf(kept)].Sealed; strings.Contains(fmt.Sprintf("%s%s", saved, sealed), kept) ||
		strings.Contains(string(sealed), "lena") {
		t.Errorf("the file reveals the cookie or the ticket: %s", saved)
	}
	must(t, os.WriteFile(loginFiles(dir).pathOf(digestOf("other")), saved, 0o600))

	server = h.freshShare(t, dir)
	noVerdict, cancel := context.WithCancel(t.Context())
	cancel()
	request, reply := httptest.NewRequestWithContext(noVerdict, "GET", "/lena/?list", nil), httptest.NewRecorder()
	request.AddCookie(&http.Cookie{Name: cookieName, Value: kept})
	server.ServeHTTP(reply, request)
	if reply.Code != http.StatusServiceUnavailable {
		t.Errorf("without the leader's verdict, the status is %d", reply.Code)
	}
	list(http.StatusOK, kept)
	for _, cookie := range []string{left, damaged, "other", string(digestOf(kept))} {
		list(http.StatusUnauthorized, cookie)
	}
	send(t, server, http.StatusNoContent, "POST /.dfs/logout", "", cookieHeader(leftLater))

	server = h.freshShare(t, dir)
	list(http.StatusUnauthorized, leftLater)
	_, err = h.share.Accounts.ChangePassword(t.Context(), share.Peer(""), "lena", accounttest.Password, "battery staple")
	must(t, err)
	list(http.StatusUnauthorized, kept)
}

func (h *household) testLoginsWithoutAUsableDirectory(t *testing.T) {
	file := filepath.Join(t.TempDir(), "logins")
	must(t, os.WriteFile(file, nil, 0o600))
	server := h.freshShare(t, file)
	cookie := cookieHeader(browserCookie(t, server, "anna"))
	send(t, server, http.StatusOK, "GET /anna/?list", "", cookie)
	send(t, server, http.StatusNoContent, "POST /.dfs/logout", "", cookie)
	send(t, server, http.StatusUnauthorized, "GET /anna/?list", "", cookie)
}
