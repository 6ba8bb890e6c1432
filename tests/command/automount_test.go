package command

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// TestMountDetachesLate checks what x-systemd.automount needs: a background mount stays in its caller's process group
// until it is mounted, and then leaves the caller's session. `make test-vm` runs a real automount.
func TestMountDetachesLate(t *testing.T) {
	machine.Need(t, machine.FUSE)
	c := harness.Start(t, harness.Options{Nodes: 1})
	c.WaitReady()
	c.Nodes[0].Process().Signal(syscall.SIGSTOP)
	defer c.Nodes[0].Process().Signal(syscall.SIGCONT)
	mnt, logs := t.TempDir(), t.TempDir()
	caller := harness.StartProcess(t, logs+"/caller", harness.Binary(t),
		"mount", "--wait", "2m", "--log", logs+"/mount", c.Addresses(), mnt)
	t.Cleanup(func() { dfs(t, "", nil, "umount", "--force", mnt) })

	mount := 0
	harness.Eventually(t, time.Minute, "the background process", func() bool {
		mount = processWritingTo(logs + "/mount")
		return mount != 0
	})
	if group, err := unix.Getpgid(mount); err != nil || group != caller.PID() {
		t.Errorf("before the mount: process group %d (%v), want the caller's, %d", group, err, caller.PID())
	}
	c.Nodes[0].Process().Signal(syscall.SIGCONT)
	if !caller.Wait(3*time.Minute) || caller.ExitCode() != 0 {
		t.Fatalf("dfs mount failed:\n%s", harness.Tail(logs+"/caller", 10))
	}
	if session, err := unix.Getsid(mount); err != nil || session != mount {
		t.Errorf("after the mount: session %d (%v), want its own, %d", session, err, mount)
	}
}

// processWritingTo returns a process whose standard output is file, or 0.
func processWritingTo(file string) int {
	links, _ := filepath.Glob("/proc/[0-9]*/fd/1") // the pattern is valid
	for _, link := range links {
		if target, err := os.Readlink(link); err == nil && target == file {
			pid, _ := strconv.Atoi(strings.Split(link, "/")[2])
			return pid
		}
	}
	return 0
}
