package fs

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

// closingStore answers no read until it is closed, as a client does that is given up with its session.
type closingStore struct {
	blockstore.Store
	asked, closed chan struct{}
}

func (s *closingStore) Read(context.Context, []blockstore.ReadSpan, uint64) ([]blockstore.ReadResult, uint64, error) {
	close(s.asked)
	<-s.closed
	return nil, 0, errors.New(errors.KindUnavailable, "the client was closed")
}

// TestCopyOverSessionEnd: a copy whose first part is lost with the session ends short, without an error, as a write does that the kernel has split. The program goes on, and
// must hear of the loss before it leaves a hole, and at its close or fsync.
func TestCopyOverSessionEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		a, b := w.mount(Options{}), w.mount(Options{ReadAheadBytes: -1})
		_, h := a.create(RootIno, "f")
		a.write(h, string(make([]byte, 2*copyStep)), 0)
		from := h0(t, b, "f")
		b.read(from, copyStep, 0)
		_, to := b.create(RootIno, "copy")
		b.must(b.SyncAll(ctx))
		b.store.Hold(true)
		ss := b.Server.cur.Load()
		store := &closingStore{Store: ss.be.Store, asked: make(chan struct{}), closed: make(chan struct{})}
		ss.be.Store = fstest.ThroughRead(store)
		copied := make(chan error, 1)
		go func() {
			_, err := b.CopyRange(ctx, nil, from, 0, to, 0, 2*copyStep)
			copied <- err
		}()
		<-store.asked
		b.clerk.End(errors.Of(errors.KindSessionEnded))
		close(store.closed)
		w.attach(b)
		defer time.Sleep(time.Second) // the old session is buried
		b.must(<-copied)
		_, err := b.Write(ctx, to, []byte("the rest"), copyStep, WriteOptions{})
		want(t, "the write of the rest", err, syscall.EIO)
		want(t, "close", b.Flush(ctx, to, 0), syscall.EIO)
		want(t, "fsync", b.Fsync(ctx, to, false), syscall.EIO)
		want(t, "fsync, the loss having been told", b.Fsync(ctx, to, false), 0)
	})
}

// TestReadOverSessionEnd: a read that waits for the store when the session ends is done in the next one.
func TestReadOverSessionEnd(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	_, h := a.create(RootIno, "f")
	a.write(h, string(make([]byte, 10_000))+"saved", 0)
	a.must(a.SyncAll(ctx))
	bh := h0(t, b, "f")
	ss := b.Server.cur.Load()
	store := &closingStore{Store: ss.be.Store, asked: make(chan struct{}), closed: make(chan struct{})}
	ss.be.Store = fstest.ThroughRead(store)
	read := make(chan string, 1)
	go func() {
		buf := make([]byte, 5)
		_, err := b.Read(ctx, bh, buf, 10_000, ReadOptions{})
		want(t, "a read over the end of the session", err, 0)
		read <- string(buf)
	}()
	<-store.asked
	b.clerk.End(errors.Of(errors.KindSessionEnded))
	close(store.closed)
	w.attach(b)
	if got := <-read; got != "saved" {
		t.Errorf("read %q", got)
	}
}

// endingLog calls f once, after the first change that it is given is durable.
type endingLog struct {
	wal.Log
	did atomic.Bool
	f   func()
}

func (l *endingLog) Commit(op *wal.Op) (wal.Gen, error) {
	gen, err := l.Log.Commit(op)
	if err == nil && l.did.CompareAndSwap(false, true) {
		if err = l.Flush(ctx, gen); err == nil {
			l.f()
		}
	}
	return gen, err
}

// TestStepsOverSessionEnd: what is done in several steps does not begin anew when the session ends between two: others may have
// written to the file since the first.
func TestStepsOverSessionEnd(t *testing.T) {
	const mib = 1 << 20
	size := uint64(0)
	for name, c := range map[string]struct {
		do func(a *mount, ino Ino, h Handle) error
		no syscall.Errno
	}{
		"truncate": {func(a *mount, ino Ino, h Handle) error {
			_, err := a.SetAttr(ctx, root, ino, h, SetAttr{Size: &size})
			return err
		}, syscall.EIO},
		"punch": {func(a *mount, _ Ino, h Handle) error {
			return a.Allocate(ctx, nil, h, 0, 600*mib, fallocPunchHole|fallocKeepSize)
		}, 0},
		"zero": {func(a *mount, _ Ino, h Handle) error { return a.Allocate(ctx, nil, h, 0, 600*mib, fallocZeroRange) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1<<20)
			a, b := w.mount(Options{}), w.mount(Options{})
			ino, h := a.create(RootIno, "f")
			a.must(a.Allocate(ctx, nil, h, 0, 600*mib, 0))
			a.must(a.SyncAll(ctx))
			ended := make(chan struct{})
			a.decorateLog(&endingLog{Log: a.log, f: func() {
				a.clerk.End(errors.Of(errors.KindSessionEnded))
				close(ended)
			}})
			done := make(chan error, 1)
			go func() { done <- c.do(a, ino, h) }()
			<-ended
			bh := h0(t, b, "f")
			b.write(bh, "saved", 0)
			b.must(b.Fsync(ctx, bh, false))
			w.attach(a)
			want(t, name, <-done, c.no)
			if got := b.read(bh, 5, 0); got != "saved" {
				t.Errorf("read %q", got)
			}
		})
	}
}

// TestCloseWithUnlinkedOpen: closing a server frees what has no name and was open until then, and nothing of that is left for the log.
func TestCloseWithUnlinkedOpen(t *testing.T) {
	w := newWorld(t, 1<<20)
	a := w.mount(Options{})
	_, h := a.create(RootIno, "f")
	a.write(h, string(make([]byte, 10_000)), 0)
	a.must(a.Unlink(ctx, root, RootIno, "f"))
	a.must(a.SyncAll(ctx))
	a.close()
	a.must(a.log.Close())
}
