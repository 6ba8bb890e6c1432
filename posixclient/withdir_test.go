package posixclient

import (
	"context"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	dfsfs "dfs/fs"
	"dfs/fs/filerpc"
)

type lookupCounter struct {
	filerpc.FileSystem
	lookups atomic.Int64
}

func (c *lookupCounter) Lookup(ctx context.Context, who *dfsfs.Caller, dir dfsfs.Ino, name string) (dfsfs.Entry, error) {
	c.lookups.Add(1)
	return c.FileSystem.Lookup(ctx, who, dir, name)
}

func TestWithDirSavesLookups(t *testing.T) {
	w := newWorld(t, 0, filerpc.Options{})
	counter := &lookupCounter{}
	counter.FileSystem = w.add(filerpc.Options{Open: func(context.Context) (filerpc.FileSystem, error) { return counter, nil }}).hook.FileSystem
	c := w.client()
	must(t, c.MkdirAll("/a/b/c", 0o755))
	in, err := c.WithDir("/a/b/c/")
	must(t, err)

	counter.lookups.Store(0)
	must(t, open(t, in, "/a/b/c/f", os.O_WRONLY|os.O_CREATE|os.O_EXCL).Close())
	must(t, in.Mkdir("/a/b/c/d", 0o755))
	if n := counter.lookups.Load(); n != 0 {
		t.Errorf("an exclusive create and a mkdir took %d lookups, want none", n)
	}
	must(t, in.Chmod("/a/b/c/f", 0o600))
	if n := counter.lookups.Load(); n != 1 {
		t.Errorf("a chmod took %d lookups, want 1", n)
	}
}

func TestWithDirResolvesPaths(t *testing.T) {
	c := newWorld(t, 1, filerpc.Options{}).client()
	must(t, c.MkdirAll("/a/b", 0o755))
	must(t, c.WriteFile("/a/f", []byte("above"), 0o644))
	must(t, c.Symlink("../f", "/a/b/link"))
	_, err := c.WithDir("/a/f")
	want(t, "WithDir of a file", err, syscall.ENOTDIR)
	in, err := c.WithDir("/a/b")
	must(t, err)
	for _, path := range []string{"/a/b/link", "/a/b/../f", "/a/f"} {
		if got := content(t, in, path); got != "above" {
			t.Errorf("%s holds %q", path, got)
		}
	}

	must(t, c.Rename("/a/b", "/a/moved"))
	must(t, in.Unlink("/a/b/link"))
	must(t, c.Rmdir("/a/moved"))
	must(t, c.Mkdir("/a/b", 0o755))
	must(t, in.WriteFile("/a/b/new", []byte("new"), 0o644))
	if got := content(t, c, "/a/b/new"); got != "new" {
		t.Errorf("the directory that replaced the removed one holds %q", got)
	}
}

func TestExclusiveCreateReportsExistenceFirst(t *testing.T) {
	w := newWorld(t, 1, filerpc.Options{})
	root, user := w.client(), w.clientOf(Options{UID: 1000, GID: 1000})
	must(t, root.Mkdir("/d", 0o755))
	must(t, root.WriteFile("/d/f", nil, 0o644))
	for path, errno := range map[string]syscall.Errno{"/d/f": syscall.EEXIST, "/d/g": syscall.EACCES} {
		_, err := user.Open(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		want(t, path, err, errno)
	}
}
