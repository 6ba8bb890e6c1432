package crash

import (
	"testing"

	"dfs/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// startCluster starts three nodes with TLS and these flags.
func startCluster(t *testing.T, args ...string) *harness.Cluster {
	t.Helper()
	return harness.Start(t, harness.Options{TLS: true, Args: args})
}
