package dev

import (
	"os"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// Ctrl-C leaves no dead mount point behind, even while a program has the mount open.
func TestInterruptDetachesBusyMount(t *testing.T) {
	machine.Need(t, machine.FUSE)
	base := t.TempDir()
	data, mnt := base+"/data", base+"/mnt"
	supervisor := harness.StartProcess(t, base+"/log", harness.Binary(t), "dev", "--nodes", "1", "--data", data, mnt)
	t.Cleanup(func() { must(t, "dev", "stop", "--data", data) })
	harness.Eventually(t, time.Minute, "the mount", func() bool { return mounted(t, mnt) })
	busy, err := os.Open(mnt)
	expect.NoError(t, err)
	defer busy.Close()
	supervisor.Signal(syscall.SIGINT)
	harness.Eventually(t, time.Minute, "the end of the supervisor", supervisor.Exited)
	if mounted(t, mnt) {
		t.Errorf("%s is still mounted", mnt)
	}
}
