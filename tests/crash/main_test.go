package crash

import (
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// The tests have a mount namespace of their own. Otherwise a namespace that another program creates would get a copy
// of their mounts, and that copy keeps a mount's process running after the unmount.
func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

// startCluster starts three nodes with TLS and these flags.
func startCluster(t *testing.T, args ...string) *harness.Cluster {
	t.Helper()
	machine.Need(t, machine.FUSE)
	return harness.Start(t, harness.Options{TLS: true, Args: args})
}
