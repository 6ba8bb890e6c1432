package fuse

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/mountinfo"
	"dfs/tests/support/machine"
)

// panickingFS panics in every lookup.
type panickingFS struct{ fakeFS }

func (*panickingFS) Lookup(context.Context, *fs.Caller, fs.Ino, string) (fs.Entry, error) {
	panic("a broken invariant")
}

// TestPanicEndsProcess: the test runs itself in a mount namespace, which takes the dead mount with it.
func TestPanicEndsProcess(t *testing.T) {
	const childVariable = "DFS_TEST_PANIC_DIR"
	if dir := os.Getenv(childVariable); dir != "" {
		_, err := New(dir, &panickingFS{}, Options{Source: "fake"})
		must(t, err)
		t.Log("the lookup ended with", exec.Command("stat", dir+"/name").Run())
		os.Exit(0)
	}
	machine.Need(t, machine.FUSE, machine.Mounts)
	child := exec.Command(os.Args[0], "-test.run=^TestPanicEndsProcess$")
	child.Env = append(os.Environ(), childVariable+"="+t.TempDir())
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	out, err := child.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "panic: a broken invariant") {
		t.Errorf("the process ended with %v:\n%s", err, out)
	}
}

// lockingFS makes every lock request wait until it is cancelled.
type lockingFS struct {
	syncingFS
	waiting chan struct{}
}

func (f *lockingFS) SetLock(ctx context.Context, _ fs.Handle, _ fs.FileLock, _ bool) error {
	close(f.waiting)
	<-ctx.Done()
	return ctx.Err()
}

func TestAbortEndsLockWait(t *testing.T) {
	f := &lockingFS{waiting: make(chan struct{})}
	m := mountFakeWith(t, f, Options{})
	waiter := exec.Command("flock", filepath.Join(m.Dir(), "1"), "true")
	must(t, waiter.Start())
	<-f.waiting
	m.abort()
	if err := waiter.Wait(); err == nil {
		t.Error("flock got a lock from an aborted mount")
	}
	select {
	case <-m.Done():
	case <-time.After(20 * time.Second):
		t.Fatal("the mount goes on after its connection was aborted")
	}
	if !m.Aborted() {
		t.Error("the abort was taken for an unmount")
	}
}

// mkdirFS notes the directory in which the last directory was made.
type mkdirFS struct {
	fakeFS
	parent atomic.Uint64
}

func (f *mkdirFS) Mkdir(_ context.Context, _ *fs.Caller, dir fs.Ino, _ string, _ uint32) (fs.Entry, error) {
	f.parent.Store(uint64(dir))
	return fs.Entry{Attr: fs.Attr{Ino: 7, Mode: syscall.S_IFDIR | 0o755, Nlink: 2}}, nil
}

func TestPollHackNameIsOrdinary(t *testing.T) {
	f := &mkdirFS{}
	path := filepath.Join(mountFakeWith(t, f, Options{}).Dir(), ".go-fuse-epoll-hack")
	if err := unix.Access(path, unix.F_OK); err != unix.ENOENT {
		t.Errorf("before mkdir: %v, want ENOENT", err)
	}
	if err := unix.Mkdir(path, 0o755); err != nil || f.parent.Load() != uint64(fs.RootIno) {
		t.Errorf("mkdir: %v, in directory %d", err, f.parent.Load())
	}
}

// flushingFS counts its flushes, which fail while failing is set.
type flushingFS struct {
	syncingFS
	flushes atomic.Int64
	failing atomic.Bool
}

func (f *flushingFS) SyncAll(context.Context) error {
	f.flushes.Add(1)
	if f.failing.Load() {
		return errors.Of(errors.KindIO)
	}
	return nil
}

// TestBlockDeviceSyncs: a mount on a block device is flushed by syncfs(2) and by umount(2).
func TestBlockDeviceSyncs(t *testing.T) {
	machine.Need(t, machine.FUSE, machine.LoopDevices)
	f := &flushingFS{}
	m, err := New(t.TempDir(), f, Options{Source: "10.0.0.1:7470,10.0.0.2:7470", BlockDevice: true})
	must(t, err)
	t.Cleanup(func() { _ = unix.Unmount(m.Dir(), unix.MNT_DETACH) }) // it is gone unless the test has failed
	table, err := os.ReadFile("/proc/self/mounts")
	must(t, err)
	if line := "10.0.0.1:7470,10.0.0.2:7470 " + m.Dir() + " fuseblk.dfs "; !strings.Contains(string(table), line) {
		t.Errorf("no line %q in\n%s", line, table)
	}
	if !Mounted(m.Dir()) || !Lingers(m.Connection()) {
		t.Errorf("the mount or its connection %d is not found", m.Connection())
	}
	fd, err := unix.Open(filepath.Join(m.Dir(), "1"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	must(t, err)
	if err := unix.Syncfs(fd); err != nil || f.flushes.Load() == 0 {
		t.Errorf("syncfs: %v, after %d flushes", err, f.flushes.Load())
	}
	f.failing.Store(true)
	if err := unix.Syncfs(fd); err != unix.EIO {
		t.Errorf("syncfs with a flush that fails: %v, want EIO", err)
	}
	f.failing.Store(false)
	must(t, unix.Close(fd))
	before := f.flushes.Load()
	must(t, m.Unmount(false))
	if f.flushes.Load() == before {
		t.Error("umount(2) returned without a flush")
	}
	<-m.Done()
}

// TestMountOnTop: a mount may cover another, and never unmounts the one below.
func TestMountOnTop(t *testing.T) {
	machine.Need(t, machine.FUSE, machine.Mounts)
	dir := t.TempDir()
	must(t, unix.Mount("none", dir, "tmpfs", 0, ""))
	m, err := New(dir, &fakeFS{}, Options{Source: "fake"})
	if err == nil {
		must(t, m.Unmount(true))
		if err := m.Unmount(true); !errors.Is(err, errors.KindInvalid) {
			t.Errorf("a second unmount: %v", err)
		}
	}
	must(t, unix.Unmount(dir, unix.MNT_DETACH))
	must(t, err)
}

// TestAutofsIsNotOpened: the directory does not exist, so any look at it would be an error.
func TestAutofsIsNotOpened(t *testing.T) {
	must(t, checkMountPoint(filepath.Join(t.TempDir(), "missing"), mountinfo.Mount{Type: "autofs"}))
}
