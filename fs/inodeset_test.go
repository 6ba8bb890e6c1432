package fs

import (
	"fmt"
	"testing"

	"dfs/lockserver"
)

// dropCounter counts the invalidations of each kind.
type dropCounter struct {
	usualKernel
	data, attrs, names int
}

func (k *dropCounter) DropData(Ino, uint64, uint64) { k.data++ }
func (k *dropCounter) DropAttr(Ino)                 { k.attrs++ }
func (k *dropCounter) DropNames(Ino)                { k.names++ }

func TestRevokeOfForgottenInode(t *testing.T) {
	w := newWorld(t, 1<<20)
	files := coldFiles(w, 10, 10)
	k := &dropCounter{}
	m := w.mount(Options{Invalidator: k, CacheInodes: 2})
	read, looked := files[0], files[1]
	m.readFile(read)
	m.lookup(read.dir, read.name) // the lock is held now, so the name is cacheable
	for _, f := range files[1:] {
		m.lookup(f.dir, f.name)
	}
	for i := range 4 { // evicts the directory
		if _, err := m.Mkdir(ctx, root, RootIno, fmt.Sprint("other", i), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	m.must(m.SyncAll(ctx))
	for ino, want := range map[Ino]dropCounter{looked.ino: {data: 0, attrs: 1, names: 0}, read.ino: {data: 1, attrs: 1, names: 1}, read.dir: {data: 1, attrs: 1, names: 1}} {
		if m.cur.Load().nodes.peek(uint64(ino)) != nil {
			t.Fatalf("inode %d is still cached", ino)
		}
		*k = dropCounter{}
		m.must(m.clerk.GiveBack(ctx, lockserver.LockID(ino)))
		if *k != want {
			t.Errorf("the revoke of inode %d caused the invalidations %+v, want %+v", ino, *k, want)
		}
	}
}

func TestInodeSetIsBounded(t *testing.T) {
	var s inodeSet
	for word := range uint64(inodeSetWordsMax + 1) {
		s.add(64 * word)
	}
	s.add(1)
	if s.remove(64*inodeSetWordsMax) || !s.remove(0) || s.remove(0) || !s.remove(1) || len(s.words) != inodeSetWordsMax-1 {
		t.Errorf("a full set has the wrong members, in %d words", len(s.words))
	}
}
