package release

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// fixture is one way to leave the data directories of three nodes behind.
type fixture struct {
	name    string
	raftLog string
	killed  bool // the mount and the nodes end by SIGKILL, with log entries after the last checkpoint
	orphan  bool // the mount has an unlinked file open at that moment
}

var fixtures = []fixture{
	{name: "clean", raftLog: "seglog"},
	{name: "killed", raftLog: "seglog", killed: true},
	{name: "orphans", raftLog: "seglog", killed: true, orphan: true},
	{name: "boltdb", raftLog: "boltdb", killed: true},
}

// smallLog makes a few MiB of writes enough for checkpoints and for truncating the log.
var smallLog = []string{"--checkpoint", "1M", "--keep-log", "1M"}

// start starts three nodes on the data directories below dir. Empty addresses means any free ones.
func (f fixture) start(t *testing.T, binary, dir string, addresses []string) *harness.Cluster {
	t.Helper()
	return harness.Start(t, harness.Options{
		Dir:  dir,
		Args: append([]string{"--raft-log", f.raftLog, "--capacity", "1G"}, smallLog...),
		Prepare: func(c *harness.Cluster) {
			c.UseBinary(binary)
			for i, address := range addresses {
				c.Nodes[i].Address = address
			}
		},
	})
}

// write fills a new cluster and ends all of its processes.
func (f fixture) write(t *testing.T, c *harness.Cluster) {
	t.Helper()
	m := c.Mount("--lease", "3s") // the next start waits for the lease of a killed mount
	writeLargeFiles(t, m.Dir)
	m.Sync()
	harness.Eventually(t, time.Minute, "a checkpoint on every node", func() bool {
		return everyNode(c, func(s harness.Status) bool { return s.Details.CheckpointIndex > 0 })
	})
	writeSmallChanges(t, m.Dir)
	if f.orphan {
		must(t, os.WriteFile(m.Path("orphan"), pattern("orphan", 100_000), 0o644))
		orphan, err := os.Open(m.Path("orphan"))
		must(t, err)
		defer orphan.Close()
		must(t, os.Remove(m.Path("orphan")))
	}
	m.Sync()
	if !f.killed {
		m.Unmount()
		for _, n := range c.Nodes {
			stopCleanly(t, n)
		}
		return
	}
	harness.Eventually(t, time.Minute, "log entries after the last checkpoint of every node", func() bool {
		must(t, os.Chmod(m.Dir, 0o755))
		m.Sync()
		return everyNode(c, func(s harness.Status) bool { return s.Applied > s.Details.CheckpointIndex })
	})
	if f.orphan {
		harness.Eventually(t, time.Minute, "fsck to count the orphan", func() bool { return orphans(c, 1) })
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	m.Kill()
}

func everyNode(c *harness.Cluster, ok func(harness.Status) bool) bool {
	list := c.Status()
	for _, s := range list {
		if !ok(s) {
			return false
		}
	}
	return len(list) == len(c.Nodes)
}

func orphans(c *harness.Cluster, n int) bool {
	return strings.Contains(c.Run("fsck"), fmt.Sprintf(" %d orphans", n))
}

func stopCleanly(t *testing.T, n *harness.Node) {
	t.Helper()
	n.Process().Stop()
	if code := n.Process().ExitCode(); code != 0 {
		t.Fatalf("node %s ended with exit code %d after SIGTERM", n.ID, code)
	}
}

// checkOpened checks a cluster that was started on existing data, then writes to it.
func checkOpened(t *testing.T, c *harness.Cluster, tree []string) {
	t.Helper()
	c.WaitReady()
	c.Check()
	m := c.Mount()
	checkTree(t, tree, m.Dir)
	must(t, os.Remove(m.Path("large")))
	must(t, os.WriteFile(m.Path("dir", "new"), pattern("new", 100_000), 0o644))
	m.Unmount()
	c.Run("scrub")
	c.Check()
	for _, s := range c.Status() {
		if s.Details.Repairs.Found > 0 {
			t.Errorf("node %s took %d blocks for damaged", s.Node, s.Details.Repairs.Found)
		}
	}
}

// storedAddresses returns the addresses that the archive of the i-th fixture has in its Raft configuration.
// It waits until no other test process uses them.
func storedAddresses(t *testing.T, i int) (addresses []string) {
	t.Helper()
	harness.Eventually(t, 5*time.Minute, "another run of this test to end", func() bool {
		claim, err := net.Listen("unix", fmt.Sprint("@dfs-test-fixture-", i))
		if err == nil {
			t.Cleanup(func() { must(t, claim.Close()) })
		}
		return err == nil
	})
	for node := range 3 {
		addresses = append(addresses, fmt.Sprintf("127.97.%d.%d:17470", i, node+1))
	}
	return addresses
}

// TestOpensReleasedData is an upgrade of all nodes at once.
func TestOpensReleasedData(t *testing.T) {
	machine.Need(t, machine.FUSE)
	tree := expectedTree(t)
	t.Parallel()
	for i, f := range fixtures {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			addresses := storedAddresses(t, i)
			archive := filepath.Join("testdata", harness.Release01.Version, f.name+".tar.xz")
			if recording(archive) {
				c := f.start(t, harness.Release01.Binary(t), t.TempDir(), addresses)
				f.write(t, c)
				pack(t, archive, c.Dir, "node-a", "node-b", "node-c")
			}
			dir := t.TempDir()
			unpack(t, archive, dir)
			c := f.start(t, harness.Binary(t), dir, addresses)
			checkOpened(t, c, tree)
			harness.Eventually(t, time.Minute, "the features to activate themselves", func() bool {
				return len(upgradeStatus(t, c).Pending) == 0
			})
		})
	}
}

// TestReleaseOpensNewData is a rollback of all nodes at once.
func TestReleaseOpensNewData(t *testing.T) {
	tier.Long(t)
	tree := expectedTree(t)
	t.Parallel()
	for _, f := range fixtures {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			release := promised.Binary(t)
			c := f.start(t, release, t.TempDir(), nil)
			changeAll(t, c, harness.Binary(t))
			f.write(t, c)
			c.UseBinary(release)
			for _, n := range c.Nodes {
				n.Start()
			}
			checkOpened(t, c, tree)
		})
	}
}
