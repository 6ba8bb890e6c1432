package shares

import (
	"io"
	"net"
	"os"
	"testing"
	"time"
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
	s.Run("snapshot", "create", "home")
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
