package fuse

import (
	"path/filepath"
	"testing"
	"time"

	"dfs/fs"
)

// TestLookupsCount: what is counted here is what the kernel counts.
func TestLookupsCount(t *testing.T) {
	f := &fakeFS{perName: true}
	m := mountFake(t, f)
	path := filepath.Join(m.Dir(), "5")
	for range 3 {
		lstat(t, path)
		m.conn.DropNames(fs.RootIno)
	}
	if !m.conn.cache.MayKnow(1000) {
		t.Fatal("an inode that the kernel has is not counted")
	}
	f.revoke(func() { m.conn.DropNames(fs.RootIno) })
	lstat(t, path) // another inode has the name: the kernel forgets the first
	for end := time.Now().Add(time.Minute); m.conn.cache.MayKnow(1000); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the kernel has forgotten fewer answers than were given")
		}
	}
}
