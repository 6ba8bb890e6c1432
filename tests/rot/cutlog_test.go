package rot

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/auth/vault"
	"dfs/internal/base/advice"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
	"dfs/wal/seglog"
)

func storeOf(t *testing.T, n *harness.Node) string {
	t.Helper()
	dir, err := vault.At(n.Data).Data()
	must(t, err)
	return dir
}

// loseEntry zeroes the 4 KiB of a stopped node's log in which an entry begins.
func loseEntry(t *testing.T, n *harness.Node, index uint64) {
	t.Helper()
	fragments, err := seglog.Fragments(filepath.Join(storeOf(t, n), "raft/log"))
	must(t, err)
	place := fragments[len(fragments)-1][index]
	f, err := os.OpenFile(place.Path, os.O_WRONLY, 0)
	must(t, err)
	defer f.Close()
	_, err = f.WriteAt(make([]byte, seglog.Block), int64(place.Offset)&^(seglog.Block-1))
	must(t, err)
}

// appendGarbage adds a well-framed command that cannot be decoded to a stopped node's log.
func appendGarbage(t *testing.T, n *harness.Node) {
	t.Helper()
	const headBytes, typeOffset, typeCommand = 28, 1, 0
	log, err := seglog.Open(filepath.Join(storeOf(t, n), "raft/log"), seglog.Options{})
	must(t, err)
	last, err := log.Get(log.Last())
	must(t, err)
	last[typeOffset] = typeCommand
	must(t, log.Append([]seglog.Entry{{Index: log.Last() + 1, Head: last[:headBytes], Data: []byte("garbage")}}))
	must(t, log.Close())
}

// failsToStart returns the node's last words.
func failsToStart(t *testing.T, n *harness.Node) string {
	t.Helper()
	n.Start()
	if !n.Process().Wait(patience) {
		t.Fatalf("node %s runs with a damaged log", n.ID)
	}
	return harness.LastWords(n.Log)
}

// nextEntry returns the index that follows what all nodes have stored, so it begins a new group in each log.
func nextEntry(c *testcluster.Cluster) uint64 {
	c.WaitApplied()
	return c.StatusOf(c.WaitLeader()).Applied + 1
}

// separateStores gives each store its own file system. On a shared one, a node makes a checkpoint whenever it notices that
// its share has shrunk, and a hole below a checkpoint loses nothing.
func separateStores(c *harness.Cluster) {
	for _, n := range c.Nodes {
		n.StoreOn(c.NewDisk(1 << 30))
	}
}

func TestCutLogsWithDifferentHoles(t *testing.T) {
	c := testcluster.Start(t, testcluster.Options{NoPool: true, Prepare: separateStores})
	var holes []uint64
	for i := range 4 {
		holes = append(holes, nextEntry(c))
		c.Run("snapshot", "create", fmt.Sprint("number-", i))
	}
	c.WaitApplied()
	c.CheckNoErrorLogged()
	for i, n := range c.Nodes {
		n.Kill()
		loseEntry(t, n, holes[i])
		replaceable := i == 0
		if said := failsToStart(t, n); strings.Contains(said, "--cut-log") == replaceable {
			t.Errorf("beside %d running nodes, node %s says: %s", 2-i, n.ID, said)
		}
	}
	a := c.Nodes[0]
	c.Refuses(t, "add --cut-log", "node", "recover", "--config", a.Config, "--yes")
	c.Refuses(t, "needs --cut-log", "node", "recover", "--config", a.Config, "--fill-from", c.Nodes[1].Data)
	cut := []string{"node", "recover", "--config", a.Config, "--cut-log"}
	c.Refuses(t, "checkpoint +entry 0.*Lost:  entries.*number-3.*--fill-from.*nothing was changed", cut...)
	c.Says(t, "Lost:  no entry", append(cut, "--yes", "--fill-from", c.Nodes[1].Data, "--fill-from", c.Nodes[2].Data)...)
	c.Nodes = c.Nodes[:1]
	a.Start()
	c.WaitReady()

	a.Kill()
	appendGarbage(t, a)
	if said := failsToStart(t, a); !strings.Contains(said, "To bring it back, run dfs node recover --cut-log") {
		t.Errorf("the only node says: %s", said)
	}
	c.Says(t, "cannot be applied", append(cut, "--yes")...)
	a.Start()
	c.WaitReady()
	c.Says(t, "number-0.*number-1.*number-2.*number-3", "snapshot", "ls")
}

// The logs of an encrypted cluster with parity all lack one entry, and the pool's disks have seen the later ones.
func TestCutLogOfAnEncryptedPool(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Encrypted: true, Mounts: 1})
	m := c.Mounts[0]
	want := map[string]string{"kept": harness.WriteRandom(t, m.Path("kept"), "kept", 1, 4<<20)}
	c.WaitPooled(4 << 20)
	c.WaitIdle()
	hole := nextEntry(c)
	c.Run("snapshot", "create", "lost")
	c.WaitApplied()
	harness.WriteRandom(t, m.Path("lost"), "lost", 1, 4<<20)
	c.WaitPooled(8 << 20)
	c.WaitApplied()
	c.CheckNoErrorLogged()
	m.Kill()
	for _, n := range c.Nodes {
		n.Kill()
		loseEntry(t, n, hole)
	}
	a, others := c.Nodes[0], []*harness.Node{c.Nodes[1], c.Nodes[2]}
	copied := filepath.Join(storeOf(t, a), "aside-1", "b")
	must(t, os.MkdirAll(copied, 0o700))
	testcluster.RunProgram(t, "cp", "-r", storeOf(t, others[0])+"/node.json", storeOf(t, others[0])+"/raft", copied)
	c.Says(t, "changes to files.*encrypted/aside-2", "node", "recover", "--config", a.Config, "--cut-log", "--yes",
		"--fill-from", copied, "--fill-from", others[1].Data)
	c.Nodes = c.Nodes[:1]
	a.Start()
	c.WaitReady()
	for _, n := range others {
		testcluster.RunProgram(t, "sh", "-c", advice.MoveContentsAside(n.Data))
		must(t, os.Rename(n.Config, n.Config+".old"))
		n.Join(n.DiskFlags()...)
		c.Nodes = append(c.Nodes, n)
		n.Start()
		c.WaitVoter(n)
		c.WaitDiskState(n.Disks[0], report.OK)
	}
	m = c.Mount()
	want["new"] = harness.WriteRandom(t, m.Path("new"), "new", 1, 4<<20)
	if !c.PoolStatus().Safety.Recovered {
		t.Error("the pool frees space before a check")
	}
	c.Says(t, "frees space again", "fsck", "--repair")
	harness.SameTree(t, "after the cut", want, harness.Hashes(t, c.Mount().Dir))
}
