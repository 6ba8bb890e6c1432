package testcluster

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// Server is a process of dfs serve on loopback.
type Server struct {
	*harness.Process
	Address, Log string
}

// Serve runs dfs serve with args, until the end of t. It returns once the process serves. args must name the login, or
// the nodes of a plain cluster. Unless they have a --listen, the process listens on Address.
func (c *Cluster) Serve(t testing.TB, args ...string) *Server {
	t.Helper()
	s := &Server{Address: harness.FreeAddress(t), Log: filepath.Join(t.TempDir(), "serve.log")}
	args = append([]string{"serve"}, args...)
	if !slices.Contains(args, "--listen") {
		args = append(args, "--listen", s.Address)
	}
	s.Process = harness.StartProcess(t, s.Log, c.binary, args...)
	t.Cleanup(func() {
		s.Stop()
		if tier.Unsuccessful(t) {
			t.Logf("the log of dfs serve ends with:\n%s", harness.Tail(s.Log, 20))
		}
	})
	harness.Eventually(t, 2*time.Minute, "the start of dfs serve", func() bool {
		if s.Exited() {
			t.Fatal("dfs serve has ended")
		}
		return strings.Contains(harness.Tail(s.Log, 20), "serving")
	})
	return s
}
