package fuse

import (
	"context"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/base/errors"
)

// replacingFS is a stableFS with the directory "dir/sub". Another mount replaces a directory between each LOOKUP and its RMDIR.
type replacingFS struct {
	*stableFS
	refused atomic.Int32
}

const replacedSubdir = 2002

func (f *replacingFS) GetAttr(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.Entry, error) {
	e, err := f.stableFS.GetAttr(ctx, c, ino)
	if ino == replacedSubdir {
		e.Attr.Mode = unix.S_IFDIR | 0o755
	}
	return e, err
}

func (f *replacingFS) Lookup(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) (fs.Entry, error) {
	if name == "sub" {
		return f.GetAttr(ctx, c, replacedSubdir)
	}
	return f.stableFS.Lookup(ctx, c, dir, name)
}

func (f *replacingFS) Rmdir(_ context.Context, c *fs.Caller, _ fs.Ino, _ string) error {
	if c.Takes != 0 {
		f.refused.Add(1)
		return errors.Of(errors.KindStale)
	}
	return nil
}

// The second pass looks up the parent directories first, and must not be taken for a new call. Found by TestRaces, seed 16.
func TestRmdirBelowTheRootRestartsOnce(t *testing.T) {
	runtime.LockOSThread() // one task for both calls
	defer runtime.UnlockOSThread()
	f := &replacingFS{stableFS: &stableFS{fakeFS: &fakeFS{perName: true}}}
	m := mountFakeWith(t, f, Options{})
	for call := range int32(2) {
		must(t, unix.Rmdir(filepath.Join(m.Dir(), "dir", "sub")))
		if refused := f.refused.Load(); refused != call+1 {
			t.Errorf("%d requests were refused in %d calls, want one in each", refused, call+1)
		}
	}
}
