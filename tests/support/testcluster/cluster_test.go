package testcluster_test

import (
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestMain(m *testing.M) { harness.Main(m) }

// CONTRIBUTING.md shows this test.
func TestReadOverACutLink(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Encrypted: true, Parity: 1, Hosts: true, Mounts: 2})
	writer, reader := c.Mounts[0], c.Mounts[1]
	want := harness.WriteRandom(t, writer.Path("film"), "film", 1, 8<<20)
	c.WaitPooled(8 << 20)
	c.Cut(reader.Host, c.Followers()[0].Host)
	harness.SameTree(t, "behind the cut", map[string]string{"film": want}, harness.Hashes(t, reader.Dir))
}

func TestDefaultIsTheClusterOfTheREADME(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Hosts: true, Accounts: []string{"anna"}})
	if len(c.Nodes) != 3 || c.Config == "" {
		t.Errorf("the cluster has %d nodes, and the login %q", len(c.Nodes), c.Config)
	}
	c.Says(t, "parity +1", "pool", "status")
	c.Says(t, "anna", "user", "ls")
	c.Refuses(t, "anna", "user", "add", "anna")
}
