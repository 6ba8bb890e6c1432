package browser

import (
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dfs/internal/auth/account"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const (
	password = "correct hörse"
	patience = time.Minute

	heldAfterBytes   = 1 << 20   // of an upload
	relayBufferBytes = 256 << 10 // the kernel would let a socket's buffer grow until it holds a whole upload
)

var must = expect.NoError

// site is a cluster with accounts, a mount that shows what is really stored, and a share behind a relay.
type site struct {
	*testcluster.Cluster
	mount  *harness.Mount
	config string // of the role share
	relay  *relay
	url    string
	uids   map[string]int
}

func newSiteWithoutShare(t *testing.T) *site {
	c := testcluster.Start(t, testcluster.Options{NoPool: true})
	s := &site{Cluster: c, mount: c.Mount(), uids: map[string]int{}}
	s.addUser(t, "anna", "2G")
	return s
}

func newSite(t *testing.T) *site {
	s := newSiteWithoutShare(t)
	s.config = s.Login(t, "share", "--role", "share")
	s.relay = startRelay(t, s.serve(t))
	s.url = "https://" + s.relay.Addr().String()
	return s
}

func (s *site) addUser(t *testing.T, name, quota string) {
	t.Helper()
	s.uids[name] = 2000 + len(s.uids)
	s.AddUser(t, name, password, "--uid", strconv.Itoa(s.uids[name]), "--quota", quota)
}

// serve starts a share, and returns its address.
func (s *site) serve(t *testing.T, flags ...string) string {
	share := s.Serve(t, append([]string{"webdav", "--accounts", "--state", t.TempDir(), "--config", s.config}, flags...)...)
	t.Cleanup(share.Kill) // a clean end would wait for the browser's connections
	return share.Address
}

// path returns where the mount shows a path of the share.
func (s *site) path(name string) string { return s.mount.Path(account.Root, name) }

// write makes a file and its directories, for the user in whose home it is. A name that ends with a slash is a directory.
func (s *site) write(t *testing.T, name, content string) {
	t.Helper()
	dir, base := filepath.Split(name)
	must(t, os.MkdirAll(s.path(dir), 0o755))
	if base != "" {
		must(t, os.WriteFile(s.path(name), []byte(content), 0o644))
	}
	user, _, _ := strings.Cut(name, "/")
	for name = filepath.Clean(name); name != user; name = filepath.Dir(name) {
		must(t, os.Chown(s.path(name), s.uids[user], s.uids[user]))
	}
}

// holds checks a file's content on the mount.
func (s *site) holds(t *testing.T, name, want string) {
	t.Helper()
	expect.Content(t, s.path(name), want)
}

// lists checks all names in a directory on the mount.
func (s *site) lists(t *testing.T, dir string, want ...string) {
	t.Helper()
	expect.Names(t, s.path(dir), want...)
}

// relay passes a browser's connections to a share. It can hold an upload back, and break it.
type relay struct {
	net.Listener
	bytesLeft atomic.Int64 // how many more bytes may pass to the share
	isDown    atomic.Bool

	mu    sync.Mutex
	gate  chan struct{} // closing it releases the connection that is held back
	held  chan struct{} // is closed when one is
	conns []net.Conn
}

func startRelay(t *testing.T, target string) *relay {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	r := &relay{Listener: l}
	r.bytesLeft.Store(math.MaxInt64)
	t.Cleanup(func() { _ = l.Close() })
	pass := func(to net.Conn, from io.Reader) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			if r.isDown.Load() {
				_ = client.Close()
				continue
			}
			if conn, ok := client.(*net.TCPConn); ok {
				_ = conn.SetReadBuffer(relayBufferBytes) // fails only if the connection has ended
			}
			server, err := net.Dial("tcp", target)
			if err != nil {
				_ = client.Close()
				continue
			}
			r.mu.Lock()
			r.conns = append(r.conns, client, server)
			r.mu.Unlock()
			go pass(server, io.TeeReader(client, r))
			go pass(client, server)
		}
	}()
	return r
}

// Write holds back the one connection that exceeds bytesLeft.
func (r *relay) Write(p []byte) (int, error) {
	if left := r.bytesLeft.Add(-int64(len(p))); left < 0 && left+int64(len(p)) >= 0 {
		r.mu.Lock()
		gate, held := r.gate, r.held
		r.mu.Unlock()
		close(held)
		<-gate
	}
	return len(p), nil
}

// holdUpload runs start, and returns when the upload that it begins is held back.
func (r *relay) holdUpload(t *testing.T, start func()) (release func()) {
	t.Helper()
	gate, held := make(chan struct{}), make(chan struct{})
	r.mu.Lock()
	r.gate, r.held = gate, held
	r.mu.Unlock()
	r.bytesLeft.Store(heldAfterBytes)
	start()
	select {
	case <-held:
	case <-time.After(patience):
		tier.Inconclusive(t, patience, "the upload did not start")
	}
	return func() { close(gate) }
}

// disconnect closes all connections, and refuses new ones while isDown is set.
func (r *relay) disconnect() {
	r.isDown.Store(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, conn := range r.conns {
		_ = conn.Close()
	}
	r.conns = nil
}

// large is more than the sockets between the browser and the relay hold.
var large = strings.Repeat("0123456789abcde\n", 24<<20/16)

// local makes a file on the browser's machine.
func local(t *testing.T, name, content string) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(content), 0o644))
	return path
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %#v, want %#v", got, want)
	}
}
