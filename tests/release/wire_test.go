package release

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// builds are the binaries of a test that mixes two builds.
type builds struct{ release, first, second string }

// start starts a cluster of the first binary. The release founds it.
func (b builds) start(t *testing.T, nodes int, args ...string) *harness.Cluster {
	t.Helper()
	c := startWith(t, b.release, nodes, args...)
	if b.first != b.release {
		changeAll(t, c, b.first)
	}
	return c
}

// bothWays runs a test with the last release as its first binary and this build as its second, and the other way round.
func bothWays(t *testing.T, test func(t *testing.T, b builds)) {
	t.Parallel()
	release, current := promised.Binary(t), harness.Binary(t)
	for name, b := range map[string]builds{
		"release first": {release, release, current}, "this build first": {release, current, release},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, b)
		})
	}
}

func unmountAll(mounts ...*harness.Mount) {
	for _, m := range mounts {
		m.Unmount()
	}
}

// checkSharing has each mount in turn overwrite and extend a file that all mounts then read.
func checkSharing(t *testing.T, name string, mounts ...*harness.Mount) {
	t.Helper()
	for i, writer := range mounts {
		data := pattern(fmt.Sprint(name, i), 70_000*(i+1))
		must(t, os.WriteFile(writer.Path(name), data, 0o644))
		for _, reader := range mounts {
			checkFile(t, reader.Path(name), data)
		}
		writer.Sync()
	}
}

// TestClients runs a mount, a thin mount and the commands of one build against a node of the other.
func TestClients(t *testing.T) {
	tier.Long(t)
	tree := expectedTree(t)
	bothWays(t, func(t *testing.T, b builds) {
		c := b.start(t, 1)
		native := c.Mount()
		c.UseBinary(b.second)
		full, thin := c.Mount(), c.Mount("-o", "via")
		for name, m := range map[string]*harness.Mount{"full": full, "thin": thin} {
			must(t, os.Mkdir(m.Path(name), 0o755))
			writeLargeFiles(t, m.Path(name))
			writeSmallChanges(t, m.Path(name))
			checkTree(t, tree, native.Path(name))
		}
		checkTree(t, tree, thin.Path("full"))
		checkTree(t, tree, full.Path("thin"))
		checkSharing(t, "shared", native, full, thin)
		checkFileLocks(t, "shared", native, full, thin)

		local, data := filepath.Join(t.TempDir(), "local"), pattern("copied", 2<<20)
		must(t, os.WriteFile(local, data, 0o644))
		c.Run("cp", local, "dfs:/copied")
		checkFile(t, native.Path("copied"), data)
		if c.Run("read", "/copied") != string(data) {
			t.Error("dfs read returns other bytes than dfs cp wrote")
		}
		small := pattern("small", 5000)
		must(t, os.WriteFile(local, small, 0o644))
		c.Run("cp", "-r", filepath.Dir(local), "dfs:/tree")
		checkFile(t, native.Path("tree/local"), small)
		if _, err := c.Try("stat", "/missing"); err == nil || !strings.Contains(err.Error(), "no such file") {
			t.Errorf("dfs stat of a missing file: %v", err)
		}
		unmountAll(native, full, thin)
		c.Run("status")
		c.Run("scrub")
		c.Check()
	})
}

// checkFileLocks has each mount in turn take a lock that the others must then be refused.
func checkFileLocks(t *testing.T, name string, mounts ...*harness.Mount) {
	t.Helper()
	var fds []int
	for _, m := range mounts {
		f, err := os.Open(m.Path(name))
		must(t, err)
		defer f.Close()
		fds = append(fds, int(f.Fd()))
	}
	for i, holder := range fds {
		must(t, unix.Flock(holder, unix.LOCK_EX|unix.LOCK_NB))
		for j, other := range fds {
			if err := unix.Flock(other, unix.LOCK_EX|unix.LOCK_NB); i != j && err != unix.EWOULDBLOCK {
				t.Fatalf("flock on mount %d while mount %d holds the lock: %v", j, i, err)
			}
		}
		must(t, unix.Flock(holder, unix.LOCK_UN))
	}
}

// TestMixedCluster takes a cluster from the first build to the second, with a mount of each build attached.
// Each build has to vote for the other, and each has to acknowledge the other's writes.
func TestMixedCluster(t *testing.T) {
	tier.Long(t)
	bothWays(t, func(t *testing.T, b builds) {
		c := b.start(t, 3, smallLog...)
		startAs := func(binary string, n *harness.Node) {
			c.UseBinary(binary)
			n.Start()
		}
		mounts := []*harness.Mount{c.Mount()}
		c.UseBinary(b.second)
		mounts = append(mounts, c.Mount())
		leaving, changed, last := c.Nodes[0], c.Nodes[1], c.Nodes[2]

		// The changed node misses more than the log keeps, so it has to copy blocks from the first build.
		stopCleanly(t, changed)
		outrunLog(t, c, mounts[0])
		stopCleanly(t, last)
		startAs(b.second, changed) // only the leaving node has the last writes, so the first build is elected
		c.WaitLeader()
		checkSharing(t, "first leads", mounts...)
		harness.Eventually(t, time.Minute, "the changed node to copy blocks", func() bool {
			details := c.StatusOf(changed).Details
			return details.Ready && details.CatchUp.ChunksPulled > 0
		})

		leaving.Kill()
		startAs(b.first, last) // only the changed node has the last writes, so the second build is elected
		checkSharing(t, "second leads", mounts...)

		c.UseBinary(b.second)
		added := c.Add("d", smallLog...)
		c.UseBinary(b.first)
		c.Run("node", "replace", leaving.ID, added.ID, added.Address)
		c.Forget(leaving)
		c.WaitReady()
		c.Check()

		stopCleanly(t, last)
		startAs(b.second, last)
		c.WaitReady()
		checkSharing(t, "all changed", mounts...)
		for _, m := range mounts {
			checkFile(t, m.Path("filler"), filler)
		}
		unmountAll(mounts...)
		c.Check()
	})
}

var filler = pattern("filler", 2<<20)

// outrunLog writes until no running node has the log entries that follow what is applied now.
func outrunLog(t *testing.T, c *harness.Cluster, m *harness.Mount) {
	t.Helper()
	repeatBeyondLog(t, c, m, func() { must(t, os.WriteFile(m.Path("filler"), filler, 0o644)) })
}

// repeatBeyondLog repeats a write until the running nodes' logs lack all earlier entries.
func repeatBeyondLog(t *testing.T, c *harness.Cluster, m *harness.Mount, write func()) {
	t.Helper()
	applied := c.StatusOf(c.WaitLeader()).Applied
	harness.Eventually(t, time.Minute, "the log to be truncated", func() bool {
		write()
		m.Sync()
		return everyNode(c, func(s harness.Status) bool { return s.Error != "" || s.Details.FirstLogIndex > applied+1 })
	})
}
