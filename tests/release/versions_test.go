package release

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// TestDistantReleasesRefuseEachOther mixes this build with one that calls itself a much later release.
func TestDistantReleasesRefuseEachOther(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const laterVersion = "0.99.0"
	later := filepath.Join(t.TempDir(), "dfs")
	expect.Value(output(root, "go", "build", "-o", later, "-ldflags=-w -X dfs/internal/base/version.linked="+laterVersion, "./cmd/dfs"))
	pair := distantPair{older: harness.Binary(t), newer: later, refusal: "too old for dfs " + laterVersion}
	t.Run("nodes", pair.testNodes)
	t.Run("mounts", pair.testMounts)
}

// distantPair has the binaries of two releases that are no neighbours.
type distantPair struct {
	older, newer string
	refusal      string // a part of the message
}

// checkExit waits until a node has refused to run.
func (p distantPair) checkExit(t *testing.T, n *harness.Node) {
	t.Helper()
	hasExited := n.Process().Wait(time.Minute)
	if log := harness.Tail(n.Log, 5); !hasExited || n.Process().ExitCode() != 1 || !strings.Contains(log, p.refusal) {
		t.Fatalf("node %s was not refused:\n%s", n.ID, log)
	}
	t.Log(harness.Tail(n.Log, 1))
}

func (p distantPair) testNodes(t *testing.T) {
	t.Parallel()
	c := startWith(t, p.older, 3)
	c.Run("mkdir", "/kept")
	c.UseBinary(p.newer)
	joiner := c.Add("d")
	p.checkExit(t, joiner)
	c.Forget(joiner)

	member := c.Followers()[0]
	stopCleanly(t, member)
	member.Start()
	p.checkExit(t, member)

	for _, n := range c.Nodes { // the way to skip a release
		n.Kill()
	}
	for _, n := range c.Nodes {
		n.Start()
	}
	c.WaitReady()
	c.Run("stat", "/kept")
	c.Check()
}

func (p distantPair) testMounts(t *testing.T) {
	t.Parallel()
	c := startWith(t, p.older, 1, "--allow-ids", "all")
	m, node := c.Mount(), c.Nodes[0]
	expect.WriteFile(t, m.Path("sent"), "sent") // the mount now has inode numbers and space
	m.Sync()
	node.Kill()
	expect.WriteFile(t, m.Path("letter"), "unsent")
	c.UseBinary(p.newer)
	node.Start()
	awaitLogLine(t, m.Log, m.Dir, p.refusal)
	m.Process().Stop()

	c.UseBinary(p.older)
	mustRefuse(t, c, []string{"mount", "--foreground", c.Addresses(), t.TempDir()}, p.refusal)
	expect.Content(t, c.Mount("-o", "via").Path("sent"), "sent")

	c.UseBinary(p.newer)
	m.Start()
	awaitLogLine(t, m.Log, "files were rescued", "files=1")
	copies := expect.Value(filepath.Glob(m.Path("dfs-rescued", "*", "*", "letter")))
	if len(copies) != 1 {
		t.Fatalf("the rescued copies are %q", copies)
	}
	expect.Content(t, copies[0], "unsent")
}
