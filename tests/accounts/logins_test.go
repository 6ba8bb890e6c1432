package accounts

import (
	"io"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"dfs/tests/harness"
)

// endWait is the bound on "within seconds", with room for a busy machine.
const endWait = 20 * time.Second

// logins has each way in which an account can be logged in.
type logins struct {
	user         harness.User
	dav, browser *web
	sessions     []*session
	upload       *upload
}

func (s *site) logInEverywhere(t *testing.T, u harness.User, key ssh.Signer) logins {
	l := logins{user: u, dav: s.dav(t, u), browser: s.browser(t, u),
		sessions: []*session{s.sftp(t, u), s.sftpWith(t, u.Name, ssh.PublicKeys(key))}}
	l.dav.want(t, 201, "PUT /"+u.Name+"/file", "before")
	l.upload = beginUpload(t, l.browser, "/"+u.Name+"/file")
	return l
}

// awaitEnd sends nothing over SFTP, so the share itself must end those sessions.
func (l logins) awaitEnd(t *testing.T) {
	t.Helper()
	for _, c := range l.sessions {
		ended := make(chan struct{})
		go func() {
			_ = c.Wait() // any end counts
			close(ended)
		}()
		select {
		case <-ended:
		case <-time.After(endWait):
			t.Fatal("an SFTP session goes on")
		}
	}
	l.browser.want(t, 401, "GET /?list", "")
	if status := l.upload.finish(); status/100 == 2 {
		t.Errorf("an upload has outlived its login, with the status %d", status)
	}
}

func (s *site) testEndedLogins(t *testing.T) {
	first, second := newKey(t, "ed25519", "first"), newKey(t, "ecdsa", "second")
	changed := s.secret("a changed password")
	bystander, bystanderFiles := s.browser(t, s.ben), s.sftp(t, s.ben)
	for _, c := range []struct {
		name                    string
		change                  func(logins)
		keepsPassword, keepsKey bool
	}{
		{name: "removed", change: func(l logins) { s.Do(t, "user", "rm", l.user.Name) }},
		{name: "reset", keepsKey: true, change: func(l logins) {
			s.Pipe(t, changed, "user", "passwd", l.user.Name, "--password-stdin")
		}},
		{name: "self-served", keepsKey: true, change: func(l logins) {
			form := url.Values{"old": {l.user.Password}, "new": {changed}}.Encode()
			l.browser.want(t, 204, "POST /.dfs/password", form, formType)
		}},
		{name: "key-added", keepsPassword: true, keepsKey: true, change: func(l logins) {
			s.Do(t, "user", "key", "add", l.user.Name, second+".pub")
		}},
		{name: "key-removed", keepsPassword: true, change: func(l logins) {
			s.Do(t, "user", "key", "rm", l.user.Name, "first")
		}},
	} {
		t.Log("the account", c.name)
		u := s.add(t, c.name, "--key", first+".pub")
		l := s.logInEverywhere(t, u, signerOf(t, first))
		c.change(l)
		l.awaitEnd(t)
		s.holds(t, u.Name+"/file", "before")
		equal(t, l.dav.do(t, "GET /?list", "").StatusCode == 200, c.keepsPassword)
		_, err := dialSSH(t, s.share, u.Name, ssh.PublicKeys(signerOf(t, first)))
		equal(t, err == nil, c.keepsKey)
		if c.keepsKey && !c.keepsPassword {
			s.dav(t, harness.User{Name: u.Name, Password: changed}).want(t, 200, "GET /"+u.Name+"/file", "")
		}
	}
	bystander.want(t, 200, "GET /?list", "")
	must(t, bystanderFiles.Mkdir("/ben/undisturbed"))
}

// testFailover kills the leader and then each other node, so the share also loses the node that it uses.
func (s *site) testFailover(t *testing.T) {
	s.homes.Unmount() // or its locks would stay for a lease
	piece := strings.Repeat("0123456789abcdef", 1<<16)
	const storedPieces = 24 // more than the sockets hold
	browser, dav, files := s.browser(t, s.carl), s.dav(t, s.carl), s.sftp(t, s.carl)
	dav.want(t, 201, "PUT /carl/stored", strings.Repeat(piece, storedPieces))
	download, err := dav.open(t, "GET /carl/stored", nil)
	must(t, err)
	defer func() { _ = download.Body.Close() }()
	put := beginUpload(t, browser, "/carl/put")
	f, err := files.OpenFile("/carl/written", os.O_WRONLY|os.O_CREATE)
	must(t, err)
	goOn := func() {
		t.Helper()
		for _, w := range []io.Writer{f, put} {
			_, err := io.WriteString(w, piece)
			must(t, err)
		}
		_, err := io.CopyN(io.Discard, download.Body, int64(len(piece)))
		must(t, err)
		browser.want(t, 200, "GET /carl/?list", "")
		dav.want(t, 207, "PROPFIND /carl/", "", "Depth: 1")
	}
	goOn()
	for _, node := range append([]*harness.Node{s.WaitLeader()}, s.Followers()...) {
		node.Kill()
		s.sftp(t, s.anna) // a new login waits for the next leader
		goOn()
		node.Start()
		s.WaitReady()
	}
	must(t, f.Close())
	equal(t, put.finish(), 201)
	rest, err := io.ReadAll(download.Body)
	must(t, err)
	equal(t, string(rest), strings.Repeat(piece, storedPieces-4))
	equal(t, dav.want(t, 200, "GET /carl/written", "").body, strings.Repeat(piece, 4))
	equal(t, dav.want(t, 200, "GET /carl/put", "").body, uploadStart+strings.Repeat(piece, 4))
}
