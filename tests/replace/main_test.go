package replace

import (
	"os"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
)

// patience is where a test gives up: it may share its machine.
const patience = 3 * time.Minute

func TestMain(m *testing.M) { harness.Main(m) }

// onBothKinds runs a test whose procedure differs between a cluster with TLS and a plain one.
func onBothKinds(t *testing.T, test func(t *testing.T, tls bool)) {
	t.Run("TLS", func(t *testing.T) { test(t, true) })
	t.Run("plain", func(t *testing.T) { test(t, false) })
}

// addVoter starts a new node and waits for its vote. Only a plain node needs a command for that.
func addVoter(c *harness.Cluster, id string) {
	n := c.Add(id)
	if c.Config == "" {
		c.Run("node", "add", "--cluster", c.Addresses(), n.ID, n.Address)
	}
	c.WaitVoter(n)
}

// loseDisk kills a node and removes its data directory.
func loseDisk(t *testing.T, n *harness.Node) {
	t.Helper()
	n.Kill()
	if err := os.RemoveAll(n.Data); err != nil {
		t.Fatal(err)
	}
}

// waitRevoked waits until a node logs that the cluster refuses its certificate.
func waitRevoked(t *testing.T, n *harness.Node) {
	t.Helper()
	harness.Eventually(t, patience, "node "+n.ID+" to report its revocation", func() bool {
		return strings.Contains(harness.Tail(n.Log, 1000), "is revoked")
	})
}
