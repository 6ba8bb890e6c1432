package fs

import (
	"strings"
	"syscall"
	"testing"

	"dfs/blockstore"
	"dfs/lockserver"
)

// AdaptBackend is for tests that import packages above this one.
var AdaptBackend = adaptBackend

// TestReleasedBackendIsAdapted passes a file between two servers whose parts have only the released methods.
func TestReleasedBackendIsAdapted(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	for _, m := range []*mount{a, b} {
		m.decorate(Backend{struct{ blockstore.Store }{m.store}, struct{ lockserver.Clerk }{m.clerk}, m.queue()})
	}
	ino, writer := a.create(RootIno, "f")
	reader, _, err := b.Open(ctx, root, ino, syscall.O_RDONLY)
	b.must(err)
	for _, letter := range []string{"a", "b"} {
		text := strings.Repeat(letter, 3*blockSize)
		a.write(writer, text, 0)
		got := make([]byte, len(text))
		if _, err := b.Read(ctx, reader, got, 0); err != nil || string(got) != text {
			t.Errorf("read %.8q, want %.8q: %v", got, text, err)
		}
	}
	if !a.cur.Load().be.Clerk.HoldsFileLock(lockserver.LockID(ino), 1, false) {
		t.Error("an owner is forgotten although it may hold a lock")
	}
}

func TestReleasedInvalidatorIsAdapted(t *testing.T) {
	for _, inv := range []Invalidator{nil, struct{ Invalidator }{}} {
		if k := adaptInvalidator(inv); !k.knows(2) || !k.mapsDirect() || k.discardReplies(2) || k.raiseSize(2, 1) {
			t.Errorf("%T has a wrong fallback", inv)
		}
	}
	if k := adaptInvalidator(&hook{}); !k.discardReplies(2) || !k.raiseSize(2, 1) {
		t.Error("a complete kernel gets a fallback")
	}
}
