package command

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

var must = expect.NoError

// secureSite is a TLS cluster with the one node a. Each machine is a configuration directory.
type secureSite struct {
	t         *testing.T
	dir, addr string
	node      *harness.Process
}

func startSecureSite(t *testing.T) *secureSite {
	s := &secureSite{t: t, dir: t.TempDir(), addr: harness.FreeAddress(t)}
	want(t, "init", s.on("a", "init", "--id", "a", "--data", s.path("data"), "--listen", s.addr, "--no-start"), 0, "")
	s.startNode()
	return s
}

func (s *secureSite) path(name string) string { return filepath.Join(s.dir, name) }

func (s *secureSite) startNode() {
	s.node = harness.StartProcess(s.t, s.path("node.log"), harness.Binary(s.t), "server", "--config", s.path("a"))
	s.t.Cleanup(s.node.Kill)
}

func (s *secureSite) on(machine string, args ...string) result {
	return dfs(s.t, "", []string{"DFS_CONFIG=" + s.path(machine)}, args...)
}

func (s *secureSite) token(role string) string {
	s.t.Helper()
	created := s.on("a", "token", "create", "--role", role)
	want(s.t, "token create", created, 0, "dfs1")
	return created.out
}

// login enrols ROLE@desk on a machine that is named after the role.
func (s *secureSite) login(role string) {
	s.t.Helper()
	want(s.t, "login", s.on(role, "login", "--name", "desk", s.token(role)), 0, "")
}

func (s *secureSite) credentials(machine string) *pki.Credentials {
	creds, err := pki.LoadCredentials(s.path(machine + "/credentials"))
	must(s.t, err)
	return creds
}

// issuedAt returns a machine's key with the certificate that a node would issue if its clock said now.
func (s *secureSite) issuedAt(machine string, now time.Time) pki.Material {
	ca, err := pki.LoadCA(s.path("a/credentials"))
	must(s.t, err)
	creds := s.credentials(machine)
	m := creds.Material()
	m.Certificate, err = ca.Issue(creds.Identity(), m.Key.Public(),
		pki.IssueOptions{Now: now, Voucher: pki.VoucherOf(m.Certificate)})
	must(s.t, err)
	return m
}

func (s *secureSite) mountPoint(name string) string {
	dir := s.path(name)
	must(s.t, os.Mkdir(dir, 0o755))
	s.t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

func (s *secureSite) read(name string) string {
	text, err := os.ReadFile(s.path(name))
	must(s.t, err)
	return string(text)
}
