package fs

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/lockserver"
)

// cutOff lets the lease run out and holds all records back, until the returned function is called.
func (m *mount) cutOff() (reconnect func()) {
	m.store.Hold(true)
	m.clerk.SetLease(func() time.Duration { return 0 })
	return func() {
		m.store.Hold(false)
		m.clerk.SetLease(nil)
		time.Sleep(10 * time.Millisecond) // the fake clerk polls its lease
	}
}

// takes checks the virtual duration and the errno of a call.
func takes(t *testing.T, what string, d time.Duration, no syscall.Errno, call func() error) {
	t.Helper()
	began := time.Now()
	want(t, what, call(), no)
	if took := time.Since(began); took != d {
		t.Errorf("%s took %v, want %v", what, took, d)
	}
}

// TestOutage: in each outage the first query waits, later ones fail at once, and fsync and writes still wait.
func TestOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wait = 2 * time.Second
		m := newWorld(t, 1<<16).mount(Options{QuorumWait: wait})
		ino, h := m.create(RootIno, "f")
		stat := func() error { _, err := m.GetAttr(ctx, root, ino); return err }
		for range 2 {
			reconnect := m.cutOff()
			takes(t, "the first stat", wait, syscall.EIO, stat)
			takes(t, "the second stat", 0, syscall.EIO, stat)
			takes(t, "lookup", 0, syscall.EIO, func() error { _, err := m.Lookup(ctx, root, RootIno, "f"); return err })
			takes(t, "statfs", 0, syscall.EIO, func() error { _, err := m.StatFS(ctx); return err })
			takes(t, "write", wait, syscall.EIO, func() error { _, err := m.Write(ctx, h, []byte("x"), 0, WriteOptions{}); return err })
			takes(t, "fsync", wait, syscall.EIO, func() error { return m.Fsync(ctx, h, false) })
			reconnect()
			m.must(m.Fsync(ctx, h, false))
		}
		takes(t, "stat afterwards", 0, 0, stat)
	})
}

// TestContentionIsNoOutage: a wait that runs out under a live lease makes no other call fail.
func TestContentionIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<16)
		a, b := w.mount(Options{QuorumWait: time.Second}), w.mount(Options{})
		ino, _ := b.create(RootIno, "f")
		b.must(b.clerk.Acquire(ctx, lockserver.Request{ID: lockserver.LockID(ino), Mode: lockserver.Exclusive}))
		takes(t, "stat of a locked file", time.Second, syscall.EIO, func() error { _, err := a.GetAttr(ctx, root, ino); return err })
		a.attr(RootIno)
		b.clerk.Unpin(lockserver.LockID(ino))
	})
}

// TestIdleCloseInOutage: with nothing dirty, the end of a mount does not wait, even with files left to free.
func TestIdleCloseInOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newWorld(t, 1<<16).mount(Options{})
		m.create(RootIno, "f")
		m.must(m.Unlink(ctx, kernelCaller, RootIno, "f"))
		m.must(m.SyncAll(ctx))
		defer m.cutOff()()
		takes(t, "the sync", 0, 0, func() error { return m.SyncMount(ctx) })
		takes(t, "the close", 0, 0, func() error { return m.Close(ctx) })
	})
}

// TestSyncMountReportsLoss: lost changes are reported once, without waiting for the next session.
func TestSyncMountReportsLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newWorld(t, 1<<16).mount(Options{})
		m.create(RootIno, "f")
		m.clerk.End(errors.Of(errors.KindSessionEnded))
		takes(t, "the first sync", 0, syscall.EIO, func() error { return m.SyncMount(ctx) })
		takes(t, "the second sync", 0, 0, func() error { return m.SyncMount(ctx) })
	})
}
