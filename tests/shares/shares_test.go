// Package shares tests dfs serve with real clients, on a TLS cluster and with a certificate of the role client.
//
// Each node dies in turn while SFTP, WebDAV and 9P clients upload.
package shares

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const (
	uid      = 1000
	password = "pass wörd"
	patience = 2 * time.Minute
)

var (
	must = expect.NoError
	has  = expect.Contains
	read = expect.ReadFile
	try  = testcluster.TryProgram
	run  = testcluster.RunProgram
)

// openSSH stands for the package that also has ssh, scp and ssh-keygen.
var openSSH = machine.Program("sftp")

func TestMain(m *testing.M) { harness.Main(m) }

// site is a cluster with a mount, and the files with which shares start.
type site struct {
	*testcluster.Cluster
	mount                 *harness.Mount
	config, key, htpasswd string
}

// share is a running dfs serve.
type share struct {
	*site
	addr, log string
	dir       string // in the cluster
	pid       int
}

// TestShares needs only Go's clients and those of OpenSSH.
func TestShares(t *testing.T) {
	s := newSite(t, 3)
	t.Run("refusals", s.testRefusals)
	t.Run("sftp", s.testSFTP)
	t.Run("webdav", s.testWebDAV)
	t.Run("9p", s.test9P)
}

func TestOtherClientsAndLimits(t *testing.T) {
	tier.Long(t)
	s := newSite(t, 3)
	testSilent := s.watchSilentClients(t)
	t.Run("sftp", s.testOtherSFTPClients)
	t.Run("webdav", s.testOtherWebDAVClients)
	t.Run("diod", s.testDiod)
	t.Run("large listings", s.testLargeListings)
	t.Run("strangers", s.testStrangers)
	t.Run("subtree", s.testSubtree)
	t.Run("quota", s.testQuota)
	t.Run("failover", s.testFailover)
	t.Run("silent clients", testSilent)
}

func newSite(t *testing.T, nodes int) *site {
	machine.Need(t, machine.FUSE, openSSH)
	c := testcluster.Start(t, testcluster.Options{Nodes: nodes, NoPool: true})
	s := &site{Cluster: c, mount: c.Mount(), key: c.Dir + "/key", htpasswd: c.Dir + "/htpasswd"}
	s.config = s.login(t, "share")
	run(t, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", s.key)
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	must(t, err)
	write(t, s.htpasswd, "user:"+string(hash)+"\nother:"+string(hash)+"\n")
	write(t, s.mount.Path("secret"), "outside")
	for _, dir := range []string{"sftp", "webdav", "9p"} {
		mkdir(t, s.mount.Path(dir))
		write(t, s.mount.Path(dir, "history"), "then")
		must(t, os.Symlink("../secret", s.mount.Path(dir, "relative")))
		must(t, os.Symlink("/secret", s.mount.Path(dir, "absolute")))
		must(t, os.Symlink("..", s.mount.Path(dir, "up")))
	}
	c.Do(t, "snapshot", "create", "before")
	for _, dir := range []string{"sftp", "webdav", "9p"} {
		write(t, s.mount.Path(dir, "history"), "now")
	}
	return s
}

// login returns a configuration with a certificate of the role client.
func (s *site) login(t *testing.T, name string, grants ...string) string {
	id := fmt.Sprint(uid)
	return s.Login(t, name, append([]string{"--role", "client", "--uid", id, "--gid", id}, grants...)...)
}

// limit sets a quota, and waits until its use is counted.
func (s *site) limit(t *testing.T, dir string, flags ...string) {
	t.Helper()
	s.Do(t, append([]string{"quota", "set", dir}, flags...)...)
	harness.Eventually(t, patience, "the count", func() bool {
		return !strings.Contains(s.Do(t, "quota", "ls"), "counting")
	})
}

// waysOut would lead to the file /secret if a share did not confine them.
var waysOut = []string{"../secret", "relative", "absolute", "up/secret", "up/up/../secret", ".dfs/../../secret",
	".dfs/snapshots/before/secret", ".dfs/snapshots/before/relative", ".dfs/snapshots/before/absolute"}

const inSnapshot = ".dfs/snapshots/before/history"

func (s *site) serve(t *testing.T, protocol, dir string, flags ...string) *share {
	t.Helper()
	args := append([]string{protocol, dir, "--config", s.config}, map[string][]string{
		"sftp":   {"--authorized-keys", s.key + ".pub", "--host-key", s.Dir + "/state/host_key"},
		"webdav": {"--htpasswd", s.htpasswd},
	}[protocol]...)
	server := s.Serve(t, append(args, flags...)...)
	t.Cleanup(func() {
		server.Stop()
		if code := server.ExitCode(); code != 0 {
			t.Errorf("the share exited with %d", code)
		}
	})
	return &share{site: s, addr: server.Address, log: server.Log, dir: dir, pid: server.PID()}
}

// path returns where the mount shows a file of the share.
func (s *share) path(name string) string { return s.mount.Path(s.dir, name) }

func (s *share) dial(t *testing.T) net.Conn {
	conn, err := net.Dial("tcp", s.addr)
	must(t, err)
	must(t, conn.SetDeadline(time.Now().Add(patience)))
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// readsAtOnce checks that a client sees each change of the mount, and the snapshot.
func (s *share) readsAtOnce(t *testing.T, fetch func(name string) string) {
	t.Helper()
	for _, text := range []string{"first", "other", "a longer text"} {
		write(t, s.path("fresh"), text)
		equal(t, fetch("fresh"), text)
	}
	equal(t, fetch(inSnapshot), "then")
}

func (s *site) testRefusals(t *testing.T) {
	limited := s.Dir + "/limited"
	write(t, limited, `from="127.0.0.1" `+read(t, s.key+".pub"))
	for args, want := range map[string]string{
		"9p":                               "--listen needs",
		"9p --listen :0 /missing":          "no authentication",
		"9p --listen 127.0.0.1:0 /missing": "dfs mkdir -p /missing",
		"9p --listen 127.0.0.1:0 /9p/up":   "no symbolic link",
		"webdav --listen 127.0.0.1:0 --prefix https://box/dav":   "such as /dav",
		"webdav --listen 127.0.0.1:0 --trusted-proxy nginx":      "not an IP address",
		"9p /9p --listen unix:" + limited:                        "in use",
		"webdav --listen :0 --htpasswd " + limited:               "--tls-cert",
		"webdav --listen 127.0.0.1:0 --htpasswd " + limited:      "htpasswd -nB",
		"sftp --listen 127.0.0.1:0 --authorized-keys " + limited: `line 1: dfs cannot enforce the option "from"`,
		"sftp --listen 127.0.0.1:0 --authorized-keys " + s.key:   "private key",
	} {
		out, err := try(t, "", harness.Binary(t), strings.Fields("serve "+args+" --config "+s.config)...)
		fails(t, out, err, want)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %.200s, want %.200s", fmt.Sprint(got), fmt.Sprint(want))
	}
}

func fails(t *testing.T, out string, err error, want string) {
	t.Helper()
	if has(t, out, want); err == nil {
		t.Errorf("no failure: %s", out)
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.WriteFile(path, []byte(text), 0o644))
	must(t, os.Chown(path, uid, uid))
}

func mkdir(t *testing.T, path string) {
	t.Helper()
	must(t, os.Mkdir(path, 0o755))
	must(t, os.Chown(path, uid, uid))
}

// large writes a local file of several pieces.
func large(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "large")
	harness.WriteRandom(t, path, "large", 1, 6<<20+123)
	return path
}
