package command

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// TestUmountNamesUnsavedFiles follows seven files through a gap, a rescue that a quota stops, and that rescue's end.
func TestUmountNamesUnsavedFiles(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	c := harness.Start(t, harness.Options{Nodes: 1})
	m, node := c.Mount(), c.Nodes[0]
	umount := func(wait string) result { return dfs(t, "", nil, "umount", "--wait", wait, m.Dir) }
	must(t, os.Mkdir(m.Path("dfs-rescued"), 0o755))
	must(t, os.Mkdir(m.Path("docs"), 0o755))
	c.Run("quota", "set", "--files", "1", c.Addresses(), "/dfs-rescued")
	expect.WriteFile(t, m.Path("docs", "old"), "durable") // the mount now has inode numbers and space
	m.Sync()
	session := fmt.Sprint(sessionOf(t, c, m).ID)

	node.Process().Signal(syscall.SIGSTOP)
	for i := range 7 {
		expect.WriteFile(t, m.Path("docs", fmt.Sprint("new\n", i)), "unsaved")
	}
	const files = `7 files \("/docs/new\\n0", .*"/docs/new\\n4" and 2 more\)`
	want(t, "in a gap", umount("200ms"), 3, "is still mounted: .*only this machine has the changes to "+files+".*--force")

	m.Process().Signal(syscall.SIGSTOP)
	node.Kill()
	node.Start()
	c.WaitReady()
	c.Run("session", "evict", c.Addresses(), session)
	m.Process().Signal(syscall.SIGCONT)
	awaitMatch(t, m.Log, "files cannot be rescued yet.*quota")
	for range 2 { // the first also reports the loss
		want(t, "with a full quota", umount("1m"), 1, "is still mounted: .*unrescued changes to "+files+"; the rescue fails: .*quota")
	}

	expect.Names(t, m.Path("dfs-rescued"))
	c.Run("quota", "set", "--files", "100", c.Addresses(), "/dfs-rescued")
	awaitMatch(t, m.Log, `files were rescued.* folder="/dfs-rescued/\d+/\d{4}-.* files=7`)
	copies := expect.Value(filepath.Glob(m.Path("dfs-rescued", "*", "*", "docs", "new*")))
	if len(copies) != 7 {
		t.Fatalf("the copies are %q", copies)
	}
	expect.Content(t, copies[0], "unsaved")
	want(t, "after the rescue", umount("1m"), 0, "^$")
}

// TestDetachedMountRescues detaches a mount in a gap. Its process learns of the fence only when it flushes for the last time.
func TestDetachedMountRescues(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	c := harness.Start(t, harness.Options{Nodes: 1})
	m, node := c.Mount("--discard-unsent"), c.Nodes[0] // or the next mount would do the rescue
	expect.WriteFile(t, m.Path("old"), "durable")      // the mount now has inode numbers and space
	m.Sync()
	session := fmt.Sprint(sessionOf(t, c, m).ID)

	node.Process().Signal(syscall.SIGSTOP)
	expect.WriteFile(t, m.Path("new"), "unsaved")
	want(t, "in a gap", dfs(t, "", nil, "umount", "--force", "--wait", "200ms", m.Dir), 0, "^$")
	node.Kill()
	m.Process().Signal(syscall.SIGSTOP)
	node.Start()
	c.WaitReady()
	c.Run("session", "evict", c.Addresses(), session)
	m.Process().Signal(syscall.SIGCONT)
	if !m.Process().Wait(2*time.Minute) || m.Process().ExitCode() == 0 {
		t.Error("the mount's process has not ended with the report of the loss")
	}

	other := c.Mount()
	copies := expect.Value(filepath.Glob(other.Path("dfs-rescued", "*", "*", "new")))
	if len(copies) != 1 {
		t.Fatalf("the copies are %q", copies)
	}
	expect.Content(t, copies[0], "unsaved")
}
