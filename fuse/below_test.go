package fuse

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/tests/support/machine"
)

// failingFS has one directory, "d", that is looked up again each time; while it fails, nothing is known.
type failingFS struct {
	*fakeFS
	fails atomic.Bool
}

func (f *failingFS) Lookup(context.Context, *fs.Caller, fs.Ino, string) (fs.Entry, error) {
	if f.fails.Load() {
		return fs.Entry{}, errors.New(errors.KindIO, "no majority")
	}
	e := f.entry(2)
	e.Attr.Mode, e.NameCacheable = unix.S_IFDIR|0o755, false
	return e, nil
}

// TestMountedBelowFailure: what is mounted on a directory stays there when that cannot be looked up for a while.
// The kernel forgets a name whose LOOKUP fails, and unmounts what is below it. ENOMEM is the only error that it merely
// reports.
func TestMountedBelowFailure(t *testing.T) {
	machine.Need(t, machine.FUSE, machine.Mounts)
	f := &failingFS{fakeFS: &fakeFS{}}
	m := mountFakeWith(t, f, Options{})
	dir := filepath.Join(m.Dir(), "d")
	must(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"))
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	f.fails.Store(true)
	if err := unix.Lstat(dir, new(unix.Stat_t)); err == nil {
		t.Error("the directory was found without being looked up: this test shows nothing")
	}
	f.fails.Store(false)
	var st unix.Statfs_t
	if must(t, unix.Statfs(dir, &st)); st.Type != unix.TMPFS_MAGIC {
		t.Error("what was mounted there is gone")
	}
	must(t, unix.Unmount(dir, 0))
}
