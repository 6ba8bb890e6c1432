package posixclient

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	dfsfs "dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
	"dfs/tests/support/filetest"
)

// TestBrokenOffUpgradeKeepsTheLock: who waits for a stronger lock in vain keeps the one that it had, as by fcntl(2), through whichever descriptor it waits.
func TestBrokenOffUpgradeKeepsTheLock(t *testing.T) {
	for _, another := range []bool{false, true} {
		t.Run(fmt.Sprintf("another descriptor %v", another), func(t *testing.T) { brokenOffUpgrade(t, another) })
	}
}

func brokenOffUpgrade(t *testing.T, another bool) {
	w := newWorld(t, 1, filerpc.Options{})
	f := open(t, w.client(), "/f", os.O_RDWR|os.O_CREATE)
	remote := func() (*filerpc.Remote, dfsfs.Handle) {
		r, err := filetest.Dial(t.Context(), w.addrs(), 10*time.Second)
		must(t, err)
		t.Cleanup(func() { _ = r.Close(context.Background()) })
		h, _, err := r.Open(t.Context(), nil, dfsfs.Ino(f.Ino()), uint32(os.O_RDWR))
		must(t, err)
		return r, h
	}
	lock := func(kind dfsfs.LockType) dfsfs.FileLock { return dfsfs.FileLock{Owner: 1, End: 1<<63 - 1, Type: kind} }
	a, ah := remote()
	b, bh := remote()
	must(t, a.SetLock(t.Context(), ah, lock(dfsfs.LockRead), false))
	must(t, b.SetLock(t.Context(), bh, lock(dfsfs.LockRead), false))
	if another {
		var err error
		ah, _, err = a.Open(t.Context(), nil, dfsfs.Ino(f.Ino()), uint32(os.O_RDWR))
		must(t, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := a.SetLock(ctx, ah, lock(dfsfs.LockWrite), true); err == nil {
		t.Fatal("the lock was granted beside another's")
	}
	if err := b.SetLock(t.Context(), bh, lock(dfsfs.LockWrite), false); !errors.Is(err, errors.KindAgain) {
		t.Errorf("another's write lock: %v", err)
	}
}

// TestLocksLetGoInParts: a descriptor whose lock was let go in parts has none to lose when its node fails; one that keeps a part has.
func TestLocksLetGoInParts(t *testing.T) {
	for _, kept := range []bool{false, true} {
		w := newWorld(t, 2, filerpc.Options{})
		c := w.client()
		f := open(t, c, "/f", os.O_RDWR|os.O_CREATE)
		a, err := c.conn.Live()
		must(t, err)
		f.open.NoteLock(a, &filepb.Lock{Owner: 1, Start: 10, End: 29, Type: 1})
		f.open.NoteLock(a, &filepb.Lock{Owner: 1, Start: 15, End: 19, Type: fileconn.Unlock})
		f.open.NoteLock(a, &filepb.Lock{Owner: 1, Start: 20, End: 1<<63 - 1, Type: fileconn.Unlock})
		if !kept {
			f.open.NoteLock(a, &filepb.Lock{Owner: 1, Start: 0, End: 14, Type: fileconn.Unlock})
		}
		used, _ := w.inUse(c)
		used.kill()
		_, err = f.Write([]byte("x"))
		if lost := err != nil; lost != kept {
			t.Errorf("a part of the lock is kept: %v; a write after the failure of its node: %v", kept, err)
		}
	}
}

// TestLockLetGoThroughAnotherDescriptor: a program's POSIX lock is one of the file, and goes through any of its descriptors. The one that it was set through has
// none to lose then when its node fails.
func TestLockLetGoThroughAnotherDescriptor(t *testing.T) {
	const program = 1
	for how, letGo := range map[string]func(*filerpc.Remote, dfsfs.Handle) error{
		"unlocked": func(r *filerpc.Remote, h dfsfs.Handle) error {
			return r.SetLock(t.Context(), h, dfsfs.FileLock{Owner: program, End: 1<<63 - 1, Type: dfsfs.LockUnlock}, false)
		},
		"closed": func(r *filerpc.Remote, h dfsfs.Handle) error { return r.Flush(t.Context(), h, program) },
		"kept":   func(*filerpc.Remote, dfsfs.Handle) error { return nil },
	} {
		w := newWorld(t, 2, filerpc.Options{})
		f := open(t, w.client(), "/f", os.O_RDWR|os.O_CREATE)
		r, err := filetest.Dial(t.Context(), w.addrs(), 10*time.Second)
		must(t, err)
		defer r.Close(t.Context())
		var used atomic.Pointer[testNode] // which node that is, its first answer decided
		for _, n := range w.nodes {
			n.hook.open = func() { used.Store(n) }
		}
		var fds [2]dfsfs.Handle
		for i := range fds {
			fds[i], _, err = r.Open(t.Context(), nil, dfsfs.Ino(f.Ino()), uint32(os.O_RDWR))
			must(t, err)
		}
		must(t, r.SetLock(t.Context(), fds[0], dfsfs.FileLock{Owner: program, End: 9, Type: dfsfs.LockWrite}, false))
		must(t, letGo(r, fds[1]))
		used.Load().kill()
		if _, err = r.Write(t.Context(), fds[0], []byte("x"), 0, dfsfs.WriteOptions{}); errors.Is(err, errors.KindIO) != (how == "kept") {
			t.Errorf("%s through another descriptor; a write after the failure of the node: %v", how, err)
		}
	}
}

// TestLockAfterWhatWasLeft: a POSIX lock does not go with a descriptor that was closed before it, while the client was with another node.
func TestLockAfterWhatWasLeft(t *testing.T) {
	w, ctx := newWorld(t, 2, filerpc.Options{}), t.Context()
	first, second := w.nodes[0], w.nodes[1]
	second.kill()
	r, err := filetest.Dial(ctx, w.addrs(), 10*time.Second)
	must(t, err)
	defer r.Close(ctx)
	openFile := func() dfsfs.Handle {
		_, h, _, err := r.Create(ctx, nil, dfsfs.RootIno, "f", 0o600, uint32(os.O_RDWR))
		must(t, err)
		return h
	}
	moveOn := func(from, to *testNode) {
		to.serve(t, to.addr)
		from.kill()
		_, err := r.GetAttr(ctx, nil, dfsfs.RootIno)
		must(t, err)
	}
	lock := dfsfs.FileLock{Owner: 1, End: 9, Type: dfsfs.LockWrite}
	slow, locked := openFile(), openFile()
	must(t, r.SetLock(ctx, locked, lock, false))
	moveOn(first, second)
	_, _ = r.Release(ctx, slow), r.Release(ctx, locked)
	closed := make(chan struct{})
	defer close(closed)
	first.hook.closed = func() { <-closed }
	moveOn(second, first)
	h, set := openFile(), make(chan error, 1)
	go func() { set <- r.SetLock(ctx, h, lock, false) }()
	time.Sleep(100 * time.Millisecond) // for it to overtake, if it can
	closed <- struct{}{}
	closed <- struct{}{}
	must(t, <-set)
	other := dfsfs.FileLock{Owner: 2, End: 9, Type: dfsfs.LockWrite}
	if err := r.SetLock(ctx, h, other, false); !errors.Is(err, errors.KindAgain) {
		t.Errorf("another owner's lock: %v", err)
	}
}
