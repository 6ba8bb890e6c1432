package command

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/net/transport"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// listenAs takes the node's address until stop is called, and does only TLS handshakes there.
func (s *secureSite) listenAs(m pki.Material) (stop func()) {
	creds, err := pki.NewCredentials(m)
	must(s.t, err)
	port, err := transport.Listen(s.addr)
	must(s.t, err)
	admit := func(_ context.Context, p pki.Peer) (pki.Identity, error) { return p.Identity, nil }
	guard := transport.NewGuard(creds, admit, slog.New(slog.DiscardHandler))
	listener := guard.Listen(port, transport.ListenOptions{})
	go func() { _, _ = listener.Accept() }()
	stop = func() {
		_ = listener.Close()
		guard.Close()
	}
	s.t.Cleanup(stop)
	return stop
}

// To a machine in 1970, every certificate lies decades ahead. A node in 1970 issues its own certificate for that year.
func TestMountWaitsForTheClock(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	now := time.Now()
	ahead := now.AddDate(56, 0, 0)
	for name, c := range map[string]struct {
		role       string
		node, desk time.Time // when the certificates seem to have been issued
	}{
		"the desktop is behind": {"mount", ahead, ahead},
		"both are behind":       {"mount", now, ahead},
		"the node is behind":    {"mount", time.Unix(0, 0), now},
		"a thin mount":          {"client", time.Unix(0, 0), now},
	} {
		t.Run(name, func(t *testing.T) {
			s := startSecureSite(t)
			s.login(c.role)
			s.node.Kill()
			stop := s.listenAs(s.issuedAt("a", c.node))
			must(t, s.credentials(c.role).Replace(s.issuedAt(c.role, c.desk)))
			dir := s.mountPoint("mnt")
			mount := harness.StartProcess(t, s.path("mount.log"), harness.Binary(t),
				"mount", "--foreground", "--wait", "2m", "--config", s.path(c.role), dir)
			t.Cleanup(mount.Kill)
			await := func(text string) {
				harness.Eventually(t, time.Minute, text, func() bool {
					if mount.Exited() {
						t.Fatalf("the mount gave up: %s", s.read("mount.log"))
					}
					return strings.Contains(s.read("mount.log"), text)
				})
			}
			await("waiting for a clock")
			if c.role == "client" {
				want(t, "the end of the wait", s.on(c.role, "mount", "-f", "--wait", "2s", dir), 1, "the clock says")
			}
			must(t, s.credentials(c.role).Replace(s.issuedAt(c.role, now)))
			stop()
			s.startNode()
			await("msg=mounted")
			mount.Stop()
		})
	}
}

func TestCertificateFromTheFutureIsRenewed(t *testing.T) {
	s := startSecureSite(t)
	s.login("mount")
	future := s.issuedAt("mount", time.Now().AddDate(0, 0, 200))
	must(t, s.credentials("mount").Replace(future))
	harness.Eventually(t, time.Minute, "the renewal", func() bool {
		if r := s.on("mount", "ls", "/"); r.code != 0 {
			t.Fatalf("the machine is locked out: %+v", r)
		}
		return s.credentials("mount").Material().Certificate.NotBefore.Before(time.Now())
	})
	must(t, s.credentials("mount").Replace(future))
	want(t, "revoke", s.on("a", "cert", "revoke", "mount@desk"), 0, "")
	want(t, "a revoked key", s.on("mount", "ls", "/"), 1, "is revoked")
}
