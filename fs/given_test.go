package fs

import (
	"testing"

	"dfs/internal/base/errors"
)

// TestNeverGiven: nobody asks for the lock of an inode that does not exist yet (the lock service ends a session for that): neither who fetches
// inodes ahead, by their numbers, nor for a client that names one.
func TestNeverGiven(t *testing.T) {
	w := newWorld(t, 1<<20) // it reports such a lock
	a, b := w.mount(Options{InodeBatch: 8}), w.mount(Options{})
	dir, names := manyFiles(a, 60)
	for _, name := range names {
		b.lookup(dir, name)
	}
	last := a.lookup(dir, names[len(names)-1]).Attr.Ino
	c := w.mount(Options{InodeBatch: 8})
	c.must(c.Given(ctx, last))
	c.must(c.Given(ctx, RootIno))
	for _, ino := range []Ino{last + 100, 1 << 50, 1 << 50} {
		if err := c.Given(ctx, ino); !errors.Is(err, errors.KindStale) {
			t.Errorf("inode %d: %v", ino, err)
		}
	}
}
