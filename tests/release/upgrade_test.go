package release

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// restartAs restarts nodes with another binary, one at a time. The cluster's commands then use that binary too.
func restartAs(t *testing.T, c *harness.Cluster, binary string, nodes ...*harness.Node) {
	t.Helper()
	c.UseBinary(binary)
	for _, n := range nodes {
		stopCleanly(t, n)
		n.Start()
		c.WaitReady()
	}
}

// changeAll restarts the release's nodes with binary, all at once.
func changeAll(t *testing.T, c *harness.Cluster, binary string) {
	t.Helper()
	c.UseBinary(binary)
	for _, n := range c.Nodes {
		n.Kill()
		n.Start()
	}
	c.WaitReady()
}

func upgradeStatus(t *testing.T, c *harness.Cluster) (s admin.UpgradeStatus) {
	t.Helper()
	must(t, json.Unmarshal([]byte(c.Run("upgrade", "status", "--json")), &s))
	return s
}

// mustRefuse runs a command that has to fail with exit code 1 and name each of the texts.
func mustRefuse(t *testing.T, c *harness.Cluster, command []string, texts ...string) {
	t.Helper()
	code, out := c.Exit(command...)
	for _, text := range texts {
		if code != 1 || !strings.Contains(out, text) {
			t.Fatalf("dfs %s: exit code %d, want 1 and %q in:\n%s", strings.Join(command, " "), code, text, out)
		}
	}
}

// TestDocumentedUpgrade follows the manual's steps on three boxes with TLS and parity, and then goes back. A full and a
// thin mount of the build that is being replaced write throughout, and so does a share of the release.
func TestDocumentedUpgrade(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Release: promised})
	hasRevival := func() bool { return slices.Contains(upgradeStatus(t, c.Cluster).Active, "revival") }
	want, share := map[string]string{}, serveWebDAV(t, c)
	for _, step := range []struct{ name, binary string }{{"upgrade", harness.Binary(t)}, {"rollback", promised.Binary(t)}} {
		full, thin := c.Mount(), c.Mount("-o", "via")
		want[step.name] = harness.WriteRandom(t, full.Path(step.name), step.name, 1, bulkBytes)
		stopFull, stopThin := appendRecords(t, full.Path("full")), appendRecords(t, thin.Path("thin"))
		stopShare := keepUploading(t, share)
		for _, n := range c.Nodes {
			restartAs(t, c.Cluster, step.binary, n)
			c.Run("status", "--wait-healthy")
		}
		harness.Eventually(t, time.Minute, "revival", hasRevival)
		remounted := c.Mount()
		checkFile(t, remounted.Path("full"), stopFull())
		checkFile(t, remounted.Path("thin"), stopThin())
		for i := range stopShare() {
			checkFile(t, remounted.Path(uploadName(i)), upload(i))
			must(t, os.Remove(remounted.Path(uploadName(i))))
		}
		for _, name := range []string{"full", "thin"} {
			must(t, os.Remove(remounted.Path(name)))
		}
		harness.SameTree(t, "after the "+step.name, want, harness.Hashes(t, remounted.Dir))
		unmountAll(full, thin, remounted)
		if s := upgradeStatus(t, c.Cluster); len(s.Blockers) > 0 {
			t.Errorf("after the %s: %+v", step.name, s)
		}
		c.Run("scrub")
		c.Check()
	}
}

// TestFoundingFeatures checks that a new cluster starts with its features.
func TestFoundingFeatures(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startWith(t, harness.Binary(t), 2)
	if s := upgradeStatus(t, c); !slices.Contains(s.Active, "revival") || len(s.Pending) > 0 {
		t.Errorf("founded by this build: %+v", s)
	}
}
