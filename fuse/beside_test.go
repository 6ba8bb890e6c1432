package fuse

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/base/errors"
)

// besideFS has a name "new" that another mount makes a symlink to "file" just before the first CREATE.
type besideFS struct {
	*fakeFS
	made atomic.Bool
}

func (f *besideFS) Lookup(_ context.Context, _ *fs.Caller, _ fs.Ino, name string) (fs.Entry, error) {
	switch {
	case name == "file":
		return fs.Entry{Attr: fs.Attr{Ino: 2001, Mode: syscall.S_IFREG | 0o644, Nlink: 1, Size: 42}}, nil
	case f.made.Load():
		return fs.Entry{Attr: fs.Attr{Ino: 2002, Mode: syscall.S_IFLNK | 0o777, Nlink: 1, Size: 4}}, nil
	}
	return fs.Entry{}, errors.Of(errors.KindNotExist)
}

func (f *besideFS) GetAttr(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.Entry, error) {
	if ino == 2001 {
		return f.Lookup(ctx, c, fs.RootIno, "file")
	}
	return f.fakeFS.GetAttr(ctx, c, ino)
}

func (f *besideFS) Readlink(context.Context, *fs.Caller, fs.Ino) (string, error) { return "file", nil }

func (f *besideFS) Create(context.Context, *fs.Caller, fs.Ino, string, uint32, uint32) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	f.made.Store(true)
	return fs.Entry{}, 0, fs.OpenInfo{}, errors.Of(errors.KindStale)
}

func (f *besideFS) Open(context.Context, *fs.Caller, fs.Ino, uint32) (fs.Handle, fs.OpenInfo, error) {
	return 1, fs.OpenInfo{}, nil
}

func (f *besideFS) Release(context.Context, fs.Handle) error { return nil }

// TestMadeBesideCreate: the kernel looks again at a name that it took for missing, and follows the symlink that is there by now.
func TestMadeBesideCreate(t *testing.T) {
	m := mountFakeWith(t, &besideFS{fakeFS: &fakeFS{}}, Options{})
	fd, err := unix.Open(filepath.Join(m.Dir(), "new"), unix.O_CREAT|unix.O_RDWR|unix.O_CLOEXEC, 0o644)
	must(t, err)
	defer unix.Close(fd)
	var st unix.Stat_t
	must(t, unix.Fstat(fd, &st))
	if st.Ino != 2001 {
		t.Errorf("opened inode %d, want that behind the symlink", st.Ino)
	}
}
