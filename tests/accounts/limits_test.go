package accounts

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"

	"dfs/share"
	"dfs/tests/harness"
)

// testLimits lets one account reach each limit, and checks that another is not affected.
func (s *site) testLimits(t *testing.T) {
	greedy := s.add(t, "greedy")
	for name, exhaust := range map[string]func(*testing.T, harness.User){
		"locks": s.exhaustLocks, "sessions": s.exhaustSessions, "zips": s.exhaustZips,
		"connections": s.exhaustConnections, "wrong passwords": s.guessPasswords,
	} {
		t.Run(name, func(t *testing.T) {
			exhaust(t, greedy)
			file := "/carl/limits/" + strings.Fields(name)[0]
			files := s.sftp(t, s.carl)
			must(t, files.MkdirAll("/carl/limits"))
			must(t, files.put(file, "text", os.O_CREATE))
			w := s.browser(t, s.carl)
			w.want(t, 200, "LOCK "+file, lockBody)
			equal(t, unzip(t, w.want(t, 200, "GET /carl/limits/?zip", "").body)[strings.TrimPrefix(file, "/carl/")], "text")
		})
	}
}

func (s *site) exhaustLocks(t *testing.T, u harness.User) {
	const locksMax = 256
	w := s.browser(t, u)
	var token string
	for i := range locksMax {
		token = w.want(t, 201, fmt.Sprint("LOCK /greedy/", i), lockBody).Header.Get("Lock-Token")
	}
	has(t, s.dav(t, u).want(t, 507, "LOCK /greedy/more", lockBody).body, "256 locks")
	w.want(t, 404, "GET /greedy/more", "")
	w.want(t, 204, fmt.Sprint("UNLOCK /greedy/", locksMax-1), "", "Lock-Token: "+token)
	w.want(t, 201, "LOCK /greedy/more", lockBody)
}

func (s *site) exhaustSessions(t *testing.T, u harness.User) {
	const perConnection = 5
	var conn *ssh.Client
	var last *session
	var err error
	for i := range share.SessionsMax {
		if i%perConnection == 0 {
			conn, err = dialSSH(t, s.share, u.Name, ssh.Password(u.Password))
			must(t, err)
		}
		last, err = openSession(conn)
		must(t, err)
	}
	_, err = openSession(conn)
	has(t, fmt.Sprint(err), "this account has too many sessions")
	must(t, last.Close())
	harness.Eventually(t, patience, "the place of a closed session", func() bool {
		_, err := openSession(conn)
		return err == nil
	})
}

func (s *site) exhaustZips(t *testing.T, u harness.User) {
	const moreThanSocketsHold = 1 << 30
	s.write(t, u, "/greedy/videos/sparse", "")
	must(t, os.Truncate(s.homes.Path("greedy/videos/sparse"), moreThanSocketsHold))
	w := s.browser(t, u)
	stall := func() io.Closer {
		response, err := w.open(t, "GET /greedy/videos/?zip", nil)
		must(t, err)
		equal(t, response.StatusCode, 200)
		t.Cleanup(func() { _ = response.Body.Close() })
		return response.Body
	}
	must(t, stall().Close())
	stall()
	harness.Eventually(t, patience, "the place of an aborted zip", func() bool {
		return w.do(t, "HEAD /greedy/videos/?zip", "").StatusCode == 200
	})
	stall()
	for _, request := range []string{"HEAD /greedy/videos/?zip", "GET /greedy/?deleted",
		"GET /greedy/videos/sparse?versions"} {
		s.dav(t, u).want(t, 429, request, "")
	}
	w.want(t, 200, "GET /greedy/videos/?list", "")
}

// exhaustConnections opens more than a share has room for, and keeps the HTTP ones inside a request.
func (s *site) exhaustConnections(t *testing.T, u harness.User) {
	const connections = 330
	w := s.browser(t, u)
	config := w.transport.TLSClientConfig
	for range connections {
		_, err := dialSSH(t, s.share, u.Name, ssh.Password(u.Password))
		must(t, err)
		conn, err := tls.DialWithDialer(newDevice(), "tcp", s.share.WebDAV, config)
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, err = fmt.Fprintf(conn, "PROPFIND / HTTP/1.1\r\nHost: share\r\nCookie: %s=%s\r\n"+
			"Content-Length: 1\r\nExpect: 100-continue\r\n\r\n", w.cookie.Name, w.cookie.Value)
		must(t, err)
		status, err := bufio.NewReader(conn).ReadString('\n')
		must(t, err)
		has(t, status, "100 Continue")
	}
}

// guessPasswords keeps many wrong passwords waiting, from one address. They are for the account that must go on working.
func (s *site) guessPasswords(t *testing.T, _ harness.User) {
	const guesses = 100 // at one a second, most still wait when the test ends
	guesser := s.dav(t, harness.User{Name: s.carl.Name, Password: s.secret("a wrong guess")})
	statuses := make(chan int, guesses)
	var running sync.WaitGroup
	for range guesses {
		running.Go(func() {
			if response, err := guesser.open(t, "GET /?list", nil); err == nil {
				statuses <- response.StatusCode
				_ = response.Body.Close()
			}
		})
	}
	equal(t, <-statuses, http.StatusUnauthorized)
	t.Cleanup(func() {
		running.Wait() // the test's context has ended them
		if len(statuses) > guesses/2 {
			t.Errorf("%d guesses were checked during another address's requests", len(statuses))
		}
	})
}
