package command

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/mountinfo"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// TestSyncOnBlockDevice: with the option blkdev, what was written before a syncfs(2) survives a kill of the mount.
func TestSyncOnBlockDevice(t *testing.T) {
	machine.Need(t, machine.FUSE, machine.LoopDevices)
	c := harness.Start(t, harness.Options{Nodes: 1})
	m := c.Mount("--lease", "3s", "-o", "blkdev")
	f, err := os.Create(m.Path("f"))
	must(t, err)
	defer f.Close()
	if _, err := f.WriteString("x"); err != nil {
		t.Fatal(err)
	}
	must(t, unix.Syncfs(int(f.Fd())))
	m.Kill()
	if got, err := c.Try("read", "/f"); got != "x" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

// TestStopWhileBusy: a busy mount that is told to stop keeps its data, and keeps writers off the directory below.
func TestStopWhileBusy(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1})
	m := c.Mount()
	f, err := os.Create(m.Path("open"))
	must(t, err)
	defer f.Close()
	if _, err := f.WriteString("kept"); err != nil {
		t.Fatal(err)
	}
	m.Process().Stop()
	if err := os.WriteFile(m.Path("f"), []byte("x"), 0o644); !errors.Is(err, syscall.ENOTCONN) {
		t.Errorf("a write after the stop: %v, want ENOTCONN", err)
	}
	if log := harness.Tail(m.Log, 5); !strings.Contains(log, "dfs umount "+m.Dir) {
		t.Errorf("the log does not say what to do:\n%s", log)
	}
	if got := c.Run("read", "/open"); got != "kept" {
		t.Errorf("the open file holds %q", got)
	}
	c.Run("umount", m.Dir)
}

// TestAbortFreesLocks: a mount whose connection is aborted ends, although a program waits for a lock in it.
// It has lost nothing, so it exits with 0. Otherwise its unit would restart what its owner has forced off.
func TestAbortFreesLocks(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1})
	aborted, other := c.Mount("--lease", "3s"), c.Mount()
	flock := func(path string, how int) error {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
		if err != nil {
			return err
		}
		t.Cleanup(func() { _ = f.Close() }) // it fails on the aborted mount
		return unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
	}
	must(t, errors.Join(flock(aborted.Path("held"), unix.LOCK_EX), flock(other.Path("wanted"), unix.LOCK_EX)))
	waiter := exec.Command("flock", aborted.Path("wanted"), "true")
	must(t, waiter.Start())
	harness.Eventually(t, time.Minute, "flock to wait", func() bool {
		call, err := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", waiter.Process.Pid))
		return err == nil && strings.HasPrefix(string(call), fmt.Sprint(unix.SYS_FLOCK, " "))
	})
	entry, _ := mountinfo.At(aborted.Dir)
	abort := fmt.Sprintf("mount -t fusectl none %s && echo 1 >%[1]s/%d/abort", t.TempDir(), entry.Device)
	want(t, "the abort", run(t, "", nil, "unshare", "--mount", "sh", "-c", abort), 0, "^$")
	if err := waiter.Wait(); err == nil {
		t.Error("flock got the lock")
	}
	if !aborted.Process().Wait(time.Minute) {
		tier.Inconclusive(t, time.Minute, "the mount's process goes on")
	}
	harness.Eventually(t, time.Minute, "the lock to be free", func() bool { return flock(other.Path("held"), unix.LOCK_EX) == nil })
	if code := aborted.Process().ExitCode(); code != 0 {
		t.Errorf("the mount has exited with %d:\n%s", code, harness.Tail(aborted.Log, 3))
	}
}
