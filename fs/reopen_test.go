package fs

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// TestOpenOverSessions: an unlinked file that a server has open stays when that server goes on under another session, whoever unlinked it,
// and is freed when it is closed.
func TestOpenOverSessions(t *testing.T) {
	for what, unlinks := range map[string]int{"unlinked by the server that has it open": 0, "unlinked by another": 1} {
		t.Run(what, func(t *testing.T) {
			w := newWorld(t, 1<<20)
			a, b := w.mount(Options{}), w.mount(Options{})
			ino, h := a.create(RootIno, "f")
			a.write(h, "hello", 0)
			by := [...]*mount{a, b}[unlinks]
			by.must(by.Unlink(ctx, root, RootIno, "f"))
			a.must(a.SyncAll(ctx))
			seen := map[blockstore.WriterID]bool{}
			sweep := func() {
				t.Helper()
				b.must(b.cur.Load().sweeper.sweep(ctx, seen))
				b.must(b.SyncAll(ctx))
			}
			sweep()
			a.clerk.End(errors.Of(errors.KindSessionEnded))
			sweep()
			w.attach(a)
			a.cur.Load().bg.Wait() // it tells what it has open
			sweep()
			sweep()
			if got := a.read(h, 5, 0); got != "hello" {
				t.Errorf("the file begins with %q", got)
			}
			a.must(a.Release(ctx, h))
			sweep()
			sweep()
			if _, err := b.GetAttr(ctx, root, ino); !errors.Is(err, errors.KindStale) {
				t.Errorf("a file that is closed is not freed: %v", err)
			}
		})
	}
}

// TestClosedUnderTheNextSession: a file that another server unlinked is freed when it is closed here, though nothing was done with the
// descriptor since the session under which it was opened ended.
func TestClosedUnderTheNextSession(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	a.must(a.SyncAll(ctx))
	a.clerk.End(errors.Of(errors.KindSessionEnded))
	w.attach(a)
	a.cur.Load().bg.Wait() // it tells what it has open
	b.must(b.Unlink(ctx, root, RootIno, "f"))
	b.must(b.cur.Load().sweeper.sweep(ctx, nil))
	b.attr(ino)
	a.must(a.Release(ctx, h))
	a.cur.Load().bg.Wait()
	b.must(b.cur.Load().sweeper.sweep(ctx, nil))
	b.gone(ino)
}

// TestOpenAndKnownOverSessions: a file that a kernel has unlinked and keeps open is in use in two ways, and claimed once.
func TestOpenAndKnownOverSessions(t *testing.T) {
	w := newWorld(t, 1<<20)
	m := w.mount(Options{})
	_, h := m.create(RootIno, "f")
	m.write(h, "hello", 0)
	m.must(m.Unlink(ctx, kernelCaller, RootIno, "f"))
	m.must(m.SyncAll(ctx))
	m.clerk.End(errors.Of(errors.KindSessionEnded))
	w.attach(m)
	m.cur.Load().bg.Wait()
	if got := m.read(h, 5, 0); got != "hello" {
		t.Errorf("the file begins with %q", got)
	}
}

// TestClaimsPinNothingWhileTheyWait: a server that goes on under another session has a file open, and the session of a thin client that has gone to
// another server. A request there, which has that session pinned, gets the file's lock, although its number is the lower one.
// Pinning the file while waiting for the client's session would deadlock, because requests lock the session first.
func TestClaimsPinNothingWhileTheyWait(t *testing.T) {
	synctest.Test(t, testClaimsPinNothingWhileTheyWait)
}

func testClaimsPinNothingWhileTheyWait(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	ino, _ := a.create(RootIno, "f")
	s, _, _, err := a.OpenSession(ctx, somebody, 0)
	a.must(err)
	if s < ino {
		t.Fatalf("the session has inode %d, the file %d", s, ino)
	}
	a.clerk.End(errors.Of(errors.KindSessionEnded))
	_, g, _, err := b.OpenSession(ctx, somebody, s)
	b.must(err)
	h, _, err := b.Open(ctx, root, ino, syscall.O_RDWR)
	b.must(err)
	_, err = b.Once(ctx, Request{Session: s, Who: somebody, Generation: g, Number: 1}, func(ctx context.Context) error {
		w.attach(a)
		synctest.Wait() // it has the file's lock, and waits for the session's
		_, err := b.Write(ctx, h, []byte("hello"), 0, WriteOptions{})
		return err
	})
	b.must(err)
	a.cur.Load().bg.Wait()
}
