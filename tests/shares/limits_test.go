package shares

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	serve "dfs/share"
)

// watchSilentClients connects to a share of each protocol. The returned test expects that the shares have hung up.
func (s *site) watchSilentClients(t *testing.T) func(*testing.T) {
	var silent []net.Conn
	var last *share
	for _, protocol := range []string{"sftp", "webdav", "9p"} {
		last = s.serve(t, protocol, "/"+protocol)
		silent = append(silent, last.dial(t))
	}
	attached, idle := last.attach(t)
	silent = append(silent, last.dial(t))
	return func(t *testing.T) {
		for _, conn := range silent {
			must(t, conn.SetDeadline(time.Now().Add(patience)))
			_, err := io.ReadAll(conn)
			must(t, err)
		}
		must(t, idle.SetDeadline(time.Now().Add(patience)))
		_, err := attached.StatFS()
		must(t, err)
	}
}

// testSubtree shares a directory inside the subtree of a certificate.
func (s *site) testSubtree(t *testing.T) {
	mkdir(t, s.mount.Path("home"))
	mkdir(t, s.mount.Path("home/public"))
	write(t, s.mount.Path("home/public/file"), "old")
	s.Do(t, "snapshot", "create", "home")
	config := s.login(t, "subtree", "--subtree", "/home")
	sh := s.serve(t, "webdav", "/public", "--config", config)
	sh.request(t, 201, "PUT file", "new")
	equal(t, read(t, s.mount.Path("home/public/file")), "new")
	text, _ := sh.request(t, 200, "GET .dfs/snapshots/home/file", "")
	equal(t, text, "old")
	sh.request(t, 404, "GET .dfs/snapshots/before", "")
	sh.request(t, 200, "GET .dfs/snapshots/", "")
	must(t, os.Remove(s.mount.Path("home/public/file")))
	equal(t, run(t, "diodcat", "-s", s.serve(t, "9p", "/public", "--config", config).addr, "-a", "/", ".dfs/snapshots/home/file"), "old")
}

// testStrangers opens more connections than a share has places, and logs none of them in.
func (s *site) testStrangers(t *testing.T) {
	t.Run("webdav", func(t *testing.T) {
		sh := s.serve(t, "webdav", "/webdav")
		finish := sh.beginPut(t, "crowded", "If-None-Match: *")
		sh.crowd(t, "GET / HTTP/1.1\r\nHost: share\r\n\r\n")
		sh.request(t, 200, "GET history", "")
		equal(t, finish("."), 201)
	})
	t.Run("sftp", func(t *testing.T) {
		sh := s.serve(t, "sftp", "/sftp")
		key, err := ssh.ParsePrivateKey([]byte(read(t, s.key)))
		must(t, err)
		user, _, _, err := ssh.NewClientConn(sh.dial(t), sh.addr,
			&ssh.ClientConfig{Auth: []ssh.AuthMethod{ssh.PublicKeys(key)}, HostKeyCallback: ssh.InsecureIgnoreHostKey()})
		must(t, err)
		sh.crowd(t, "")
		sh.sftp(t, "ls")
		_, _, err = user.OpenChannel("session", nil)
		must(t, err)
	})
	t.Run("9p", func(t *testing.T) {
		sh := s.serve(t, "9p", "/9p")
		user, _ := sh.attach(t)
		sh.crowd(t, "\x15\x00\x00\x00\x64\xff\xff\x00\x20\x00\x00\x08\x009P2000.L") // Tversion
		sh.attach(t)
		_, err := user.StatFS()
		must(t, err)
	})
}

// crowd expects a reply on each connection sooner than a timeout could make room for it.
func (s *share) crowd(t *testing.T, greeting string) {
	for range 400 {
		conn := s.dial(t)
		must(t, conn.SetDeadline(time.Now().Add(serve.GreetingWait*2/3)))
		_, err := io.WriteString(conn, greeting)
		must(t, err)
		_, err = conn.Read(make([]byte, 1))
		must(t, err)
	}
}

// testLargeListings leaves 400,000 entries unread at once.
func (s *site) testLargeListings(t *testing.T) {
	const names, clients = 10_000, 40
	t.Setenv("GOGC", "")
	mkdir(t, s.mount.Path("many"))
	sh := s.serve(t, "webdav", "/many")
	write(t, sh.path("first"), "")
	for i := range names - 1 {
		must(t, os.Link(sh.path("first"), sh.path(fmt.Sprintf("%0250d", i))))
	}
	sh.patch(t, 207, "first", label("shared"))
	text, _ := sh.request(t, 207, "PROPFIND ", askForLabel, "Depth: 1")
	equal(t, strings.Count(text, label("shared")), names)
	page, _ := sh.request(t, 200, "GET ", "")
	equal(t, slices.IsSorted(strings.Split(page, "<li>")[1:]), true)
	for method, mark := range map[string]string{"PROPFIND": "<D:getetag>", "GET": "<li>"} {
		t.Run(method, func(t *testing.T) {
			var last *http.Response
			for range clients {
				conn := sh.dial(t)
				_, err := fmt.Fprintf(conn, "%s / HTTP/1.0\r\nDepth: 1\r\nAuthorization: %s\r\n\r\n", method, basic(password))
				must(t, err)
				last, err = http.ReadResponse(bufio.NewReader(conn), nil)
				must(t, err)
			}
			listing, err := io.ReadAll(last.Body)
			must(t, err)
			equal(t, strings.Count(string(listing), mark), names)
		})
	}
	var peakKiB int
	_, peak, _ := strings.Cut(read(t, fmt.Sprintf("/proc/%d/status", sh.pid)), "VmHWM:")
	if _, err := fmt.Sscan(peak, &peakKiB); err != nil || peakKiB >= 256<<10 {
		t.Errorf("the share's peak memory is %d MiB (%v)", peakKiB>>10, err)
	}
}
