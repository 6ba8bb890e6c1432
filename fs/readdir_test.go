package fs

import (
	"testing"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// Two links of one file in a directory are one lock: a listing with attributes by a mount that holds nothing must let it go
// once.
func TestReadDirPlusHardLinks(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	ino, h := a.create(RootIno, "one")
	a.must(a.Release(ctx, h))
	for _, name := range []string{"two", "three"} {
		_, err := a.Link(ctx, root, ino, RootIno, name)
		a.must(err)
	}
	d, err := b.OpenDir(ctx, root, RootIno)
	b.must(err)
	links := 0
	b.must(b.ReadDir(ctx, d, 0, true, func(e DirEntry) bool {
		if e.Ino == ino {
			links++
		}
		return true
	}))
	b.must(b.ReleaseDir(ctx, d))
	if links != 3 {
		t.Fatalf("%d links listed, want 3", links)
	}
	a.must(a.Unlink(ctx, root, RootIno, "two")) // needs the lock that b let go
}

// TestReadDirPlusBesideDamage: a damaged inode is listed without attributes and does not hide the other names. Its lookup tells of the damage.
func TestReadDirPlusBesideDamage(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	bad, _ := a.create(RootIno, "bad")
	a.create(RootIno, "good")
	a.must(a.SyncAll(ctx))
	w.disk.Each(func(at wal.Addr, data []byte) {
		if at == layout.InodeAddr(uint64(bad)) {
			data[17] ^= 0xff
		}
	})
	d, err := b.OpenDir(ctx, kernelCaller, RootIno)
	b.must(err)
	hasAttr := map[string]bool{}
	b.must(b.ReadDir(ctx, d, 0, true, func(e DirEntry) bool {
		hasAttr[e.Name] = e.Entry != nil
		return true
	}))
	if len(hasAttr) != 4 || hasAttr["bad"] || !hasAttr["good"] {
		t.Errorf("listed, and with attributes: %v", hasAttr)
	}
	if _, err := b.Lookup(ctx, kernelCaller, RootIno, "bad"); !errors.Is(err, errors.KindCorrupt) {
		t.Errorf("the lookup of the damaged one: %v", err)
	}
}
