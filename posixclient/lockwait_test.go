package posixclient

import (
	"context"
	"os"
	"testing"
	"time"

	dfsfs "dfs/fs"
	"dfs/fs/filerpc"
	"dfs/tests/support/filetest"
)

// TestLockWaitOutlivesItsNode: who has waited for a file lock for longer than a search for a node may take waits on when the node fails.
func TestLockWaitOutlivesItsNode(t *testing.T) {
	t.Parallel()
	const search = 5 * time.Second
	w := newWorld(t, 2, filerpc.Options{Grace: 10 * time.Millisecond})
	f := open(t, w.client(), "/f", os.O_RDWR|os.O_CREATE)
	remote := func(n *testNode, then ...string) (*filerpc.Remote, dfsfs.Handle) {
		r, err := filetest.Dial(t.Context(), append([]string{n.addr}, then...), search)
		must(t, err)
		t.Cleanup(func() { _ = r.Close(t.Context()) })
		h, _, err := r.Open(t.Context(), nil, dfsfs.Ino(f.Ino()), uint32(os.O_RDWR))
		must(t, err)
		return r, h
	}
	lock := func(owner uint64, kind dfsfs.LockType) dfsfs.FileLock {
		return dfsfs.FileLock{Owner: owner, End: 1<<63 - 1, Type: kind, Flock: true}
	}
	holder, held := remote(w.nodes[1])
	must(t, holder.SetLock(t.Context(), held, lock(1, dfsfs.LockWrite), false))
	waiter, wanted := remote(w.nodes[0], w.nodes[1].addr)
	got := make(chan error, 1)
	go func() { got <- waiter.SetLock(t.Context(), wanted, lock(2, dfsfs.LockWrite), true) }()
	time.Sleep(search + time.Second)
	w.nodes[0].kill()
	select {
	case err := <-got:
		t.Fatal("the wait ended with its node:", err)
	case <-time.After(300 * time.Millisecond): // it would end at once
	}
	must(t, holder.SetLock(t.Context(), held, lock(1, dfsfs.LockUnlock), false))
	must(t, <-got)
}

// TestManyLockWaits: however many wait for file locks, the other calls of their client go on.
func TestManyLockWaits(t *testing.T) {
	w := newWorld(t, 1, filerpc.Options{})
	f := open(t, w.client(), "/f", os.O_RDWR|os.O_CREATE)
	r, err := filetest.Dial(t.Context(), w.addrs(), 10*time.Second)
	must(t, err)
	defer r.Close(t.Context())
	h, _, err := r.Open(t.Context(), nil, dfsfs.Ino(f.Ino()), uint32(os.O_RDWR))
	must(t, err)
	lock := func(owner int, kind dfsfs.LockType) dfsfs.FileLock {
		return dfsfs.FileLock{Owner: uint64(owner), End: 1<<63 - 1, Type: kind, Flock: true}
	}
	must(t, r.SetLock(t.Context(), h, lock(0, dfsfs.LockWrite), false))
	const waiters = 1100
	got := make(chan error, waiters)
	for i := range waiters {
		go func() { got <- r.SetLock(t.Context(), h, lock(1+i, dfsfs.LockRead), true) }()
	}
	time.Sleep(time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, r.SetLock(ctx, h, lock(0, dfsfs.LockUnlock), false))
	for range waiters {
		must(t, <-got)
	}
}
