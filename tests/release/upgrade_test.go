package release

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/testing/testcluster"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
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

// appendRecords appends numbered records to a file and syncs each, until the returned function is called. That
// function returns all that was written.
func appendRecords(t *testing.T, path string) (stop func() []byte) {
	t.Helper()
	f, err := os.Create(path)
	must(t, err)
	var written []byte
	var wg sync.WaitGroup
	stopped := make(chan struct{})
	wg.Go(func() {
		pace := time.NewTicker(5 * time.Millisecond)
		defer pace.Stop()
		for i := 0; err == nil; i++ {
			record := pattern(fmt.Sprint("record", i), 5000)
			if _, err = f.Write(record); err == nil {
				written, err = append(written, record...), f.Sync()
			}
			select {
			case <-stopped:
				return
			case <-pace.C:
			}
		}
	})
	stop = sync.OnceValue(func() []byte {
		close(stopped)
		wg.Wait()
		if closeErr := f.Close(); err != nil || closeErr != nil {
			t.Errorf("the writer failed after %d bytes: %v; closing: %v", len(written), err, closeErr)
		}
		return written
	})
	t.Cleanup(func() { stop() })
	return stop
}

// TestDocumentedUpgrade follows the manual's steps on three boxes with TLS and parity, and then goes back. A full and a
// thin mount of the build that is being replaced write throughout.
func TestDocumentedUpgrade(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Release: promised})
	hasRevival := func() bool { return slices.Contains(upgradeStatus(t, c.Cluster).Active, "revival") }
	want := map[string]string{}
	for _, step := range []struct{ name, binary string }{{"upgrade", harness.Binary(t)}, {"rollback", promised.Binary(t)}} {
		full, thin := c.Mount(), c.Mount("-o", "via")
		want[step.name] = harness.WriteRandom(t, full.Path(step.name), step.name, 1, bulkBytes)
		stopFull, stopThin := appendRecords(t, full.Path("full")), appendRecords(t, thin.Path("thin"))
		for _, n := range c.Nodes {
			restartAs(t, c.Cluster, step.binary, n)
			c.Run("status", "--wait-healthy")
		}
		harness.Eventually(t, time.Minute, "revival", hasRevival)
		remounted := c.Mount()
		checkFile(t, remounted.Path("full"), stopFull())
		checkFile(t, remounted.Path("thin"), stopThin())
		for _, name := range []string{"full", "thin"} {
			must(t, os.Remove(remounted.Path(name)))
		}
		harness.SameTree(t, "after the "+step.name, want, harness.Hashes(t, remounted.Dir))
		for _, m := range []*harness.Mount{full, thin, remounted} {
			m.Unmount()
		}
		if s := upgradeStatus(t, c.Cluster); len(s.Blockers) > 0 {
			t.Errorf("after the %s: %+v", step.name, s)
		}
		c.Run("scrub")
		c.Check()
	}
}

// TestRollingUpgrade takes a cluster of 0.1 to this build under a writer, back, and forward again. Once nothing
// is in the way, the features activate themselves, after which only the release's thin clients are served.
func TestRollingUpgrade(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	release, current := releaseBinary(t), harness.Binary(t)
	c := startWith(t, release, 3, smallLog...)
	finish := []string{"upgrade", "finish", c.Addresses()}
	old := c.Mount()
	stop := appendRecords(t, old.Path("first"))

	c.UseBinary(current)
	mustRefuse(t, c, finish, "node a runs dfs 0978fdd", "nothing was changed")
	restartAs(t, c, current, c.Nodes[:2]...)
	mustRefuse(t, c, finish, "node c runs dfs 0978fdd")
	restartAs(t, c, current, c.Nodes[2])
	mustRefuse(t, c, finish, old.Dir, "runs dfs 0978fdd")
	upgraded := c.Mount()
	restartAs(t, c, release, c.Nodes...)
	c.Run("fsck")
	restartAs(t, c, current, c.Nodes...)
	first := stop()
	absent := c.Followers()[0]
	absent.Kill()
	old.Unmount()

	stop = appendRecords(t, upgraded.Path("second"))
	mustRefuse(t, c, finish, "node "+absent.ID+" does not reply")
	if s := upgradeStatus(t, c); len(s.Active) > 0 || len(s.Sessions) == 0 {
		t.Fatalf("before the finish: %+v", s)
	}
	absent.Start()
	c.WaitReady()
	harness.Eventually(t, time.Minute, "the activation", func() bool { return len(upgradeStatus(t, c).Pending) == 0 })
	c.Run(finish...)
	checkReleaseIsRefused(t, c)
	second := stop()

	c.UseBinary(release)
	thin := c.Mount("-o", "via")
	checkFile(t, thin.Path("first"), first)
	checkFile(t, thin.Path("second"), second)
	checkSharing(t, "shared", upgraded, thin)
	thin.Unmount()
	c.UseBinary(current) // the release's command does not know the type fuseblk.dfs
	upgraded.Unmount()
	c.UseBinary(release)
	c.Check()
}

// checkReleaseIsRefused tries the release as a full mount, as a new member, and in the place of a member.
func checkReleaseIsRefused(t *testing.T, c *harness.Cluster) {
	t.Helper()
	release, current := releaseBinary(t), harness.Binary(t)
	versions := []string{"runs dfs 0978fdd", "dfs " + upgradeStatus(t, c).Nodes[0].Version}
	c.UseBinary(release)
	mustRefuse(t, c, []string{"mount", "--foreground", c.Addresses(), t.TempDir()}, versions...)

	members, added := c.Addresses(), c.Add("d")
	for _, binary := range []string{release, current} { // the release's command leaves the check to the leader
		c.UseBinary(binary)
		mustRefuse(t, c, []string{"node", "add", "-c", members, added.ID, added.Address}, versions...)
	}
	c.Forget(added)

	c.UseBinary(release)
	member := c.Followers()[0]
	stopCleanly(t, member)
	member.Start()
	if p := member.Process(); !p.Wait(time.Minute) || p.ExitCode() != 1 || !strings.Contains(harness.Tail(member.Log, 5), "upgrade it") {
		t.Fatalf("the release on a member's data directory:\n%s", harness.Tail(member.Log, 5))
	}
	c.UseBinary(current)
	member.Start()
	c.WaitReady()
}

// TestFoundingFeatures checks that a new cluster starts with its features.
func TestFoundingFeatures(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startWith(t, harness.Binary(t), 2)
	if s := upgradeStatus(t, c); !slices.Contains(s.Active, "revival") || len(s.Pending) > 0 {
		t.Errorf("founded by this build: %+v", s)
	}
	c.UseBinary(releaseBinary(t))
	c.Run("mkdir", "/thin")
	c.Run("status", "--json")
	c.Check()
}
