package fs

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/lockserver"
	"dfs/tests/support/fstest"
)

// deafStore leaves reads without an answer while deaf is set, as if no replica had a sound copy of what they ask for.
type deafStore struct {
	blockstore.Store
	deaf atomic.Bool
	only blockstore.ReadSpan // if not empty: to reads with this block
}

func (s *deafStore) Read(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64) ([]blockstore.ReadResult, uint64, error) {
	for s.deaf.Load() && (s.only.Count == 0 || slices.ContainsFunc(spans, s.asksFor)) {
		select {
		case <-ctx.Done():
			return nil, 0, errors.New(errors.KindOf(ctx.Err()), "reading: %w", ctx.Err())
		case <-time.After(time.Second):
		}
	}
	return s.Store.Read(ctx, spans, minIndex)
}

func (s *deafStore) asksFor(r blockstore.ReadSpan) bool {
	return r.VDisk == s.only.VDisk && r.Block <= s.only.Block && s.only.Block < r.Block+r.Count
}

// TestUnreadableBlock: a read that gets no answer fails before the session is ended for the lock that it holds, if another wants that. Else it waits.
func TestUnreadableBlock(t *testing.T) {
	for _, wanted := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1<<20)
			a, b := w.mount(Options{}), w.mount(Options{})
			ino, bh := b.create(RootIno, "f")
			b.write(bh, strings.Repeat("x", 100_000), 0)
			ah, _, err := a.Open(ctx, root, ino, syscall.O_RDONLY)
			a.must(err)
			ss := a.Server.cur.Load()
			store := &deafStore{Store: ss.be.Store}
			ss.be.Store = fstest.ThroughRead(store)
			store.deaf.Store(true)
			const readers = 5
			began, failed := time.Now(), make(chan time.Duration, readers)
			for range readers {
				go func() {
					_, err := a.Read(ctx, ah, make([]byte, 3), 90_000, ReadOptions{})
					want(t, "a read without an answer", err, syscall.EIO)
					failed <- time.Since(began)
				}()
			}
			synctest.Wait()
			limit := a.opts.QuorumWait
			if wanted {
				b.write(bh, "wanted", 90_000)
				limit = 20 * time.Second // of the 30 that a revoke has
			}
			for range readers {
				if took := <-failed; took > limit || !wanted && took < limit {
					t.Errorf("wanted by another: %v; the read failed after %v", wanted, took)
				}
			}
			store.deaf.Store(false)
			if got := a.read(ah, 1, 99_999); got != "x" {
				t.Errorf("read afterwards: %q", got)
			}
		})
	}
}

// TestBesideUnreadableBlock: a block that no replica can give keeps nobody from those around it, who reads them together with it or ahead of others.
func TestBesideUnreadableBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const damaged, blocks = 50, 100
		w := newWorld(t, 1<<20)
		a, b := w.mount(Options{}), w.mount(Options{})
		ino, h := b.create(RootIno, "f")
		b.write(h, strings.Repeat("x", blocks*blockSize), 0)
		h, _, err := a.Open(ctx, root, ino, syscall.O_RDWR)
		a.must(err)
		a.attr(ino)
		store := &deafStore{Store: a.store, only: blockstore.ReadSpan{VDisk: uint64(ino), Block: damaged, Count: 1}}
		store.deaf.Store(true)
		a.cur.Load().be.Store = fstest.ThroughRead(store)
		failed := make(chan struct{})
		go func() {
			defer close(failed)
			_, err := a.Read(ctx, h, make([]byte, 10*blockSize), damaged*blockSize, ReadOptions{})
			want(t, "a read of the damaged block", err, syscall.EIO)
		}()
		synctest.Wait()
		began := time.Now()
		if got := a.read(h, 1, (damaged+5)*blockSize); got != "x" {
			t.Errorf("read %q behind the damaged block", got)
		}
		if took := time.Since(began); took > askPatience {
			t.Errorf("a sound block took %v", took)
		}
		<-failed
		a.read(h0(t, a, "f"), blockSize, 0) // and others ahead, in the background
		synctest.Wait()
		began = time.Now()
		a.write(h, "y", 0)
		if took := time.Since(began); took > askPatience {
			t.Errorf("a write waited for the read-ahead for %v", took)
		}
	})
}

// TestReadsHaveTheirOwnTime: a read that comes when another has waited for the same block for long does not fail with it.
func TestReadsHaveTheirOwnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		a, b := w.mount(Options{}), w.mount(Options{})
		ino, h := b.create(RootIno, "f")
		b.write(h, strings.Repeat("x", 100_000), 0)
		h, _, err := a.Open(ctx, root, ino, syscall.O_RDONLY)
		a.must(err)
		a.attr(ino)
		store := &deafStore{Store: a.store}
		store.deaf.Store(true)
		a.cur.Load().be.Store = fstest.ThroughRead(store)
		failed := make(chan struct{})
		go func() {
			defer close(failed)
			_, err := a.Read(ctx, h, make([]byte, 1), 90_000, ReadOptions{})
			want(t, "a read without an answer", err, syscall.EIO)
		}()
		time.Sleep(a.opts.QuorumWait - time.Second)
		time.AfterFunc(2*time.Second, func() { store.deaf.Store(false) })
		if got := a.read(h, 1, 90_000); got != "x" {
			t.Errorf("read %q", got)
		}
		<-failed
	})
}

// plainClerk brings nothing along with a lock, as a leader that has the block damaged.
type plainClerk struct{ *fstest.Clerk }

func (c plainClerk) AcquireReading(ctx context.Context, r lockserver.Request,
	_ ...blockstore.ReadSpan) (*lockserver.Brought, error) {
	return nil, c.Acquire(ctx, r)
}

// TestStatOfDamagedFile: the attributes of a file do not need the block that was read last.
func TestStatOfDamagedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		a, b := w.mount(Options{}), w.mount(Options{})
		ino, bh := b.create(RootIno, "f")
		b.write(bh, strings.Repeat("x", 100_000), 0)
		h, _, err := a.Open(ctx, root, ino, syscall.O_RDONLY)
		a.must(err)
		store := &deafStore{Store: a.store, only: blockstore.ReadSpan{VDisk: uint64(ino), Block: 5, Count: 1}}
		store.deaf.Store(true)
		a.decorate(store, plainClerk{a.clerk})
		_, err = a.Read(ctx, h, make([]byte, 1), 5*blockSize, ReadOptions{})
		want(t, "a read of the damaged block", err, syscall.EIO)
		b.write(bh, "y", 0)
		if size := a.attr(ino).Size; size != 100_000 {
			t.Errorf("it has %d bytes", size)
		}
	})
}
