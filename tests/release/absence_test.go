package release

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// lapsedLease is the lease of the archive's lapsed session. A leader that missed its mark would wait that long.
const lapsedLease = 2 * time.Minute

// TestAbsenceCommands covers the JSON fields for an absent session, which came with release 0.6.
func TestAbsenceCommands(t *testing.T) {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	checkBinary(t, "absence-commands.txt", func(t *testing.T, binary string) (facts []string) {
		c := startWith(t, binary, 1)
		makeAbsent(t, c, c.Mount("--lease", "2s"))
		for _, line := range []string{"status --json", "session ls --json"} {
			facts = append(facts, fieldFacts(t, "dfs "+line, c.Run(strings.Fields(line)...))...)
		}
		return slices.DeleteFunc(facts, func(fact string) bool { return !strings.Contains(fact, "absent") })
	})
}

// makeAbsent kills a mount, and waits for its lease to expire.
func makeAbsent(t *testing.T, c *harness.Cluster, m *harness.Mount) {
	t.Helper()
	m.Kill()
	harness.Eventually(t, lapsedLease+time.Minute, "the killed mount to be absent", func() bool {
		return strings.Contains(c.Run("session", "ls", "--json"), `"state": "absent"`)
	})
}

// TestOpensReleasedAbsence opens a node of release 0.6 that has a rescued file and the mark of a lapsed session.
func TestOpensReleasedAbsence(t *testing.T) {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	address := storedAddresses(t, absenceSite)[0]
	start := func(binary, dir string) *harness.Cluster {
		return harness.Start(t, harness.Options{
			Nodes: 1, Dir: dir, Args: append([]string{"--allow-ids", "all", "--capacity", "1G"}, smallLog...),
			Prepare: func(c *harness.Cluster) {
				c.UseBinary(binary)
				c.Nodes[0].Address = address
			},
		})
	}
	archive := filepath.Join("testdata", harness.Release06.Version, "absence.tar.xz")
	if recording(archive) {
		c := start(harness.Release06.Binary(t), t.TempDir())
		leaveRescuedFile(t, c)
		leaveLapsedSession(t, c)
		stopCleanly(t, c.Nodes[0])
		pack(t, archive, c.Dir, "--exclude=ballast", "node-a")
	}
	dir := t.TempDir()
	unpack(t, archive, dir)
	c := start(harness.Binary(t), dir)

	awaitLogLine(t, c.Nodes[0].Log, "fenced a session", "released its locks")
	harness.Eventually(t, lapsedLease/2, "the leader to await no session", func() bool {
		return !strings.Contains(c.Run("session", "ls", "--json"), `"awaited"`)
	})
	m := c.Mount()
	expect.Content(t, m.Path("shared"), "second")
	copies := expect.Value(filepath.Glob(m.Path("dfs-rescued", "*", "*", "letter")))
	if len(copies) != 1 {
		t.Fatalf("the rescued copies are %q", copies)
	}
	expect.Content(t, copies[0], "unsent")
	harness.Eventually(t, time.Minute, "status to warn of the rescued file", func() bool {
		return strings.Contains(c.Run("status", "--json"), `"rescued_files"`)
	})
	m.Unmount()
	c.Run("fsck")
}

// leaveRescuedFile has a mount fenced before it can send a file.
func leaveRescuedFile(t *testing.T, c *harness.Cluster) {
	t.Helper()
	m, node := c.Mount("--lease", "5s"), c.Nodes[0]
	expect.WriteFile(t, m.Path("shared"), "first") // the mount now has inode numbers and space
	m.Sync()
	node.Kill()
	expect.WriteFile(t, m.Path("letter"), "unsent")
	m.Process().Signal(syscall.SIGSTOP)
	node.Start()
	c.Run("ls", "/") // the new leader grants nothing until it has fenced the mount
	m.Process().Signal(syscall.SIGCONT)
	awaitLogLine(t, m.Log, "files were rescued", "files=1")
	m.Process().Stop()
}

// leaveLapsedSession overwrites a file that an absent mount has read.
func leaveLapsedSession(t *testing.T, c *harness.Cluster) {
	t.Helper()
	desktop, laptop := c.Mount(), c.Mount("--lease", lapsedLease.String(), "-o", "ro")
	expect.Content(t, laptop.Path("shared"), "first")
	makeAbsent(t, c, laptop)
	expect.WriteFile(t, desktop.Path("shared"), "second")
	desktop.Unmount()
	awaitLogLine(t, c.Nodes[0].Log, "released the shared locks", "absent session")
}

// awaitLogLine waits for a line that has both texts.
func awaitLogLine(t *testing.T, log, first, second string) {
	t.Helper()
	harness.Eventually(t, time.Minute, first+" and "+second+" in "+log, func() bool {
		for line := range strings.Lines(harness.Tail(log, 200)) {
			if strings.Contains(line, first) && strings.Contains(line, second) {
				t.Log(line)
				return true
			}
		}
		return false
	})
}
