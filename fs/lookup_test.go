package fs

import (
	"syscall"
	"testing"

	"dfs/fs/layout"
	"dfs/lockserver"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

// tiringClerk ends a test whose operation goes round for ever.
type tiringClerk struct {
	*fstest.Clerk
	t    *testing.T
	pins int
}

func (c *tiringClerk) TryAcquire(r lockserver.Request) bool {
	if c.pins++; c.pins == 1000 {
		c.t.Fatal("the operation does not end")
	}
	return c.Clerk.TryAcquire(r)
}

// TestLookupOfFreedInode: a name that leads to no inode is an error, and is not looked up again and again. The ".." of a removed directory may be one.
func TestLookupOfFreedInode(t *testing.T) {
	w := newWorld(t, 1<<20)
	a := w.mount(Options{})
	parent, err := a.Mkdir(ctx, root, RootIno, "parent", 0o755)
	a.must(err)
	dir, err := a.Mkdir(ctx, root, parent.Attr.Ino, "dir", 0o755)
	a.must(err)
	_, err = a.OpenDir(ctx, root, dir.Attr.Ino)
	a.must(err)
	a.must(a.Rmdir(ctx, root, parent.Attr.Ino, "dir"))
	a.must(a.Rmdir(ctx, root, RootIno, "parent"))
	wiped, _ := a.create(RootIno, "wiped")
	a.must(a.SyncAll(ctx))
	w.disk.Each(func(at wal.Addr, data []byte) {
		if at == layout.InodeAddr(uint64(wiped)) {
			clear(data)
		}
	})
	for _, c := range []*Caller{kernelCaller, {Check: true}} {
		b := w.mount(Options{})
		b.decorate(b.store, &tiringClerk{Clerk: b.clerk, t: t})
		for range 2 { // the second time the lock is held
			_, err = b.Lookup(ctx, c, dir.Attr.Ino, "..")
			want(t, "the removed parent", err, syscall.ESTALE)
			_, err = b.Lookup(ctx, c, RootIno, "wiped")
			want(t, "a name without its inode", err, syscall.EIO)
		}
	}
}
