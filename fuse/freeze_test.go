package fuse

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// cutOffFS has lost its cluster. While isBack is set, the cluster answers, but the lease stays expired.
type cutOffFS struct {
	*fakeFS
	isBack     atomic.Bool
	beforeNext atomic.Pointer[func()] // runs inside the next GETATTR
}

func (*cutOffFS) LeaseLeft() time.Duration                    { return 0 }
func (*cutOffFS) ReleaseDir(context.Context, fs.Handle) error { return errors.Of(errors.KindBadHandle) }

func (*cutOffFS) OpenDir(context.Context, *fs.Caller, fs.Ino) (fs.Handle, error) {
	return 0, errors.Of(errors.KindIO)
}

func (f *cutOffFS) GetAttr(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.Entry, error) {
	if before := f.beforeNext.Swap(nil); before != nil {
		(*before)()
	}
	if !f.isBack.Load() {
		return fs.Entry{}, errors.Of(errors.KindIO)
	}
	return f.fakeFS.GetAttr(ctx, c, ino)
}

func TestGuestAgentOpensTheRootWithoutACluster(t *testing.T) {
	machine.Need(t, machine.FUSE)
	f := &cutOffFS{fakeFS: &fakeFS{}}
	f.isBack.Store(true)
	dir := mountFakeWith(t, f, Options{}).Dir()
	f.isBack.Store(false)
	agent := filepath.Join(t.TempDir(), guestAgent)
	must(t, os.Symlink(expect.Value(exec.LookPath("bash")), agent))
	const open, stat = `: <"$0"`, `test -d "$0"`
	succeeds := func(shell, script string) bool { return exec.Command(shell, "-c", script, dir).Run() == nil }
	if !succeeds(agent, open) {
		t.Fatal("the agent cannot open the root")
	}
	if succeeds(agent, stat) || succeeds("bash", stat) || succeeds("bash", open) {
		t.Error("another call has got the placeholder")
	}

	root := expect.Value(os.OpenFile(dir, unix.O_PATH, 0))
	defer root.Close()
	chdir := exec.Command("env", "--chdir=/proc/self/fd/3", "true")
	chdir.ExtraFiles = []*os.File{root}
	chdir.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1000, Gid: 1000}}
	f.beforeNext.Store(new(func() {
		if !succeeds(agent, open) {
			t.Error("the agent cannot open the root while another call waits")
		}
		f.isBack.Store(true)
	}))
	if output, err := chdir.CombinedOutput(); err != nil {
		t.Errorf("a user's call that has waited meanwhile: %v: %s", err, output)
	}
}
