package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/machine"
)

func newScratch(t *testing.T) *scratch {
	t.Setenv("TMPDIR", t.TempDir())
	s, err := openScratch(os.Getenv("TMPDIR"))
	must(t, err)
	return s
}

// startShell starts a script, and returns when the script has printed something. The script's output ends when all its
// processes have ended.
func startShell(t *testing.T, env []string, script string) (shell *exec.Cmd, output *os.File) {
	output, write, err := os.Pipe()
	must(t, err)
	shell = exec.CommandContext(t.Context(), "sh", "-ec", script)
	shell.Env = append(os.Environ(), env...)
	shell.Stdout = write
	shell.Stderr = os.Stderr
	must(t, shell.Start())
	must(t, write.Close())
	t.Cleanup(func() { _ = shell.Wait() })
	_, err = output.Read(make([]byte, 100))
	must(t, err)
	return shell, output
}

func requireGone(t *testing.T, s *scratch) {
	t.Helper()
	for _, dir := range s.dirs() {
		if _, err := os.Stat(dir); !os.IsNotExist(err) {
			t.Errorf("%s is left: %v", dir, err)
		}
	}
}

func TestCloseEndsOnlyTheProcessesOfTheRun(t *testing.T) {
	s := newScratch(t)
	bystander, _ := startShell(t, []string{"TMPDIR=" + s.dir + "-other"}, "echo; exec sleep 600")
	_, output := startShell(t, s.env(), `mkdir -p "$TMPDIR/closed/below"; chmod 0 "$TMPDIR/closed"
		env -i /bin/sh -c 'echo; exec /bin/sleep 600' & wait`)
	must(t, s.close())

	requireGone(t, s)
	if n, err := output.Read(make([]byte, 1)); n != 0 || err == nil {
		t.Errorf("the output of the run's processes has not ended: %d, %v", n, err)
	}
	must(t, bystander.Process.Signal(unix.SIGTERM))
	if err := bystander.Wait(); err == nil || !strings.Contains(err.Error(), "terminated") {
		t.Errorf("another process ended with %v, want this test's SIGTERM", err)
	}
}

func TestCloseRemovesMountsAndFrozenDisks(t *testing.T) {
	machine.Need(t, machine.LoopDevices, machine.Mounts, machine.Program("fsfreeze"), machine.Program("unshare"))
	outside := t.TempDir()
	must(t, os.WriteFile(filepath.Join(outside, "kept"), []byte("data"), 0o644))
	s := newScratch(t)
	startShell(t, append(s.env(), "OUTSIDE="+outside), `cd "$TMPDIR"; mkdir disk "bound here"
		mount --bind "$OUTSIDE" "bound here"
		truncate -s 16M image; mkfs.ext4 -q image >&2
		device=$(losetup --find --show image)
		unshare --mount sh -ec "mount $device disk; fsfreeze --freeze disk; echo; touch disk/blocked"`)
	if devices := loopDevicesOf(s.dir); len(devices) != 1 {
		t.Fatalf("the run has the loop devices %v, want one", devices)
	}
	must(t, s.close())

	requireGone(t, s)
	if devices := loopDevicesOf(s.dir); len(devices) > 0 {
		t.Errorf("the loop devices %v are left", devices)
	}
	if kept := read(t, filepath.Join(outside, "kept")); kept != "data" {
		t.Errorf("a file behind a bind mount has %q", kept)
	}
}

func TestNextRunCleansUpAfterAKilledOne(t *testing.T) {
	killed := newScratch(t)
	target := os.Getenv("TMPDIR")
	shell, _ := startShell(t, killed.env(), `touch "$TMPDIR/left"; echo; exec sleep 600`)
	if _, err := openScratch(target); err == nil || !strings.Contains(err.Error(), "is running") {
		t.Fatalf("a second run beside the first: %v", err)
	}
	must(t, unix.Flock(int(killed.lock.Fd()), unix.LOCK_UN))

	next, err := openScratch(target)
	must(t, err)
	if entries, err := os.ReadDir(next.dir); next.dir != killed.dir || len(entries) > 0 {
		t.Errorf("after %s, the next run has %s with %v (%v)", killed.dir, next.dir, entries, err)
	}
	if err := shell.Wait(); err == nil {
		t.Error("the earlier run's process was not killed")
	}
	must(t, next.close())
}

func TestALinkIsNoScratchDirectory(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(t.TempDir(), link))
	if err := makeOwnDir(link); err == nil {
		t.Error("a link was accepted")
	}
}
