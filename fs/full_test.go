package fs

import (
	"context"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// kernelCaller asks as a kernel does, which keeps what it removes until Forgotten.
var kernelCaller = &Caller{Kernel: true}

// fillUp makes one-block files until not one block more can be had.
func (m *mount) fillUp() {
	m.t.Helper()
	for i := 0; ; i++ {
		_, h, _, err := m.Create(ctx, root, RootIno, fmt.Sprintf("fill-%d", i), 0o644, syscall.O_RDWR)
		if err != nil {
			want(m.t, "a create in a full store", err, syscall.ENOSPC)
			return
		}
		m.must(m.Release(ctx, h))
	}
}

// removals are the ways to free what setup made: "victim", or below it.
var removals = []struct {
	name   string
	blocks uint64 // of the victim, if it is a large file
	setup  func(m *mount)
	remove func(m *mount) error
}{
	{"unlink a small file", 0, (*mount).smallVictim, func(m *mount) error { return m.Unlink(ctx, kernelCaller, RootIno, "victim") }},
	{"unlink a large file", freeWholeBlocks + 100, nil, func(m *mount) error { return m.Unlink(ctx, kernelCaller, RootIno, "victim") }},
	{"truncate a large file", freeWholeBlocks + 100, nil, func(m *mount) error {
		size := uint64(0)
		_, err := m.SetAttr(ctx, root, m.lookup(RootIno, "victim").Attr.Ino, 0, SetAttr{Size: &size})
		return err
	}},
	{"rmdir", 0, func(m *mount) {
		_, err := m.Mkdir(ctx, root, RootIno, "victim", 0o755)
		m.must(err)
	}, func(m *mount) error { return m.Rmdir(ctx, kernelCaller, RootIno, "victim") }},
	{"rename onto a file", 0, func(m *mount) {
		m.smallVictim()
		_, h := m.create(RootIno, "other")
		m.must(m.Release(ctx, h))
	}, func(m *mount) error { return m.Rename(ctx, kernelCaller, RootIno, "other", RootIno, "victim", 0) }},
	{"unlink an open file", 0, (*mount).smallVictim, func(m *mount) error {
		h, _, err := m.Open(ctx, root, m.lookup(RootIno, "victim").Attr.Ino, syscall.O_RDWR)
		m.must(err)
		defer func() { m.must(m.Release(ctx, h)) }()
		return m.Unlink(ctx, kernelCaller, RootIno, "victim")
	}},
}

func (m *mount) smallVictim() {
	_, h := m.create(RootIno, "victim")
	m.write(h, "content", 0)
	m.must(m.Release(ctx, h))
}

// TestRemoveFromFullStore removes in each way from a store in which not a block is free, through the mount that filled it and
// through one that has come since and has nothing reserved. The space comes back.
func TestRemoveFromFullStore(t *testing.T) {
	for _, r := range removals {
		for _, fresh := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, fresh mount %v", r.name, fresh), func(t *testing.T) {
				w := newWorld(t, 60+r.blocks)
				m := w.mount(Options{ReserveBatch: 8})
				if r.setup != nil {
					r.setup(m)
				} else {
					_, h := m.create(RootIno, "victim")
					m.must(m.Allocate(ctx, nil, h, 0, r.blocks*blockSize, 0))
					m.must(m.Release(ctx, h))
				}
				ino := m.lookup(RootIno, "victim").Attr.Ino
				m.fillUp()
				m.must(m.SyncAll(ctx))
				if fresh {
					m = w.mount(Options{ReserveBatch: 8})
				}
				_, _, before := w.disk.Counts()
				want(t, r.name, r.remove(m), 0)
				m.Forgotten(ino)
				if r.name != "truncate a large file" {
					m.gone(ino)
				}
				m.must(m.SyncAll(ctx))
				if _, _, after := w.disk.Counts(); after > before-int64(max(r.blocks, 1))+1 { // an orphan page may have come
					t.Errorf("%d blocks in use, %d before", after, before)
				}
			})
		}
	}
}

// TestRemoveManyFromFullStore removes more directories than an orphan page holds, while the kernel knows them all. When it has
// forgotten them there is room again.
func TestRemoveManyFromFullStore(t *testing.T) {
	const dirs = 2*layout.OrphanSlots + 10
	w := newWorld(t, dirs+200)
	m := w.mount(Options{ReserveBatch: 8})
	inos := make([]Ino, dirs)
	for i := range inos {
		e, err := m.Mkdir(ctx, root, RootIno, fmt.Sprint(i), 0o755)
		m.must(err)
		inos[i] = e.Attr.Ino
	}
	m.fillUp()
	for i := range inos {
		m.must(m.Rmdir(ctx, kernelCaller, RootIno, fmt.Sprint(i)))
	}
	for _, ino := range inos {
		m.Forgotten(ino)
	}
	for _, ino := range inos {
		m.gone(ino)
	}
	m.create(RootIno, "more")
	m.close()
	w.fsck()
}

// TestThinClientOfFullStore: a thin client that comes to a full store gets a session, without which it could remove nothing.
func TestThinClientOfFullStore(t *testing.T) {
	w := newWorld(t, 60)
	m := w.mount(Options{ReserveBatch: 8})
	m.smallVictim()
	m.fillUp()
	m = w.mount(Options{ReserveBatch: 8})
	who := [16]byte{1}
	session, generation, h, err := m.OpenSession(ctx, who, 0)
	m.must(err)
	_, err = m.Once(ctx, Request{Session: session, Who: who, Generation: generation, Number: 1}, func(ctx context.Context) error {
		return m.Unlink(ctx, root, RootIno, "victim")
	})
	m.must(err)
	m.must(m.Release(ctx, h))
	m.must(m.CloseSession(ctx, who, session))
}

// TestAllocateAfterRemoval: what was freed a moment ago is room for a great allocation.
func TestAllocateAfterRemoval(t *testing.T) {
	const blocks = trimWindow + 1000
	w := newWorld(t, blocks+1000)
	m := w.mount(Options{ReserveBatch: 8})
	ino, h := m.create(RootIno, "old")
	m.must(m.Allocate(ctx, nil, h, 0, blocks*blockSize, 0))
	m.must(m.SyncAll(ctx))
	size := uint64(0)
	_, err := m.SetAttr(ctx, root, ino, h, SetAttr{Size: &size})
	m.must(err)
	_, h = m.create(RootIno, "new")
	m.must(m.Allocate(ctx, nil, h, 0, blocks*blockSize, 0))
}

// TestAllocateInPart: of an allocation that a full store ends in the middle the kernel keeps neither the old size nor pages.
func TestAllocateInPart(t *testing.T) {
	w := newWorld(t, trimWindow)
	k := &dropped{attrs: map[Ino]bool{}, data: map[Ino]bool{}, reads: make(chan struct{})}
	close(k.reads)
	m := w.mount(Options{ReserveBatch: 8, Invalidator: k})
	ino, h := m.create(RootIno, "f")
	const off = (trimWindow - 1000) * blockSize
	want(t, "an allocation beyond the store", m.Allocate(ctx, nil, h, off, trimWindow*blockSize, 0), syscall.ENOSPC)
	if size := m.attr(ino).Size; size != trimWindow*blockSize {
		t.Fatalf("the file has %d bytes: nothing was tried", size)
	}
	k.until(t, "attributes and pages are dropped", func() bool { return k.attrs[ino] && k.data[ino] })
}

// slowReaper is a store that tells which blocks are present only after it has refused somebody twice for want of space.
type slowReaper struct {
	blockstore.Store
	refused atomic.Int32
	twice   chan struct{}
}

func (s *slowReaper) Reserve(ctx context.Context, n uint64) error {
	err := s.Store.Reserve(ctx, n)
	if errors.Is(err, errors.KindNoSpace) && s.refused.Add(1) == 2 {
		close(s.twice)
	}
	return err
}

func (s *slowReaper) Presence(ctx context.Context, span blockstore.ReadSpan, minIndex uint64) ([]byte, uint64, error) {
	<-s.twice
	return s.Store.Presence(ctx, span, minIndex)
}

// TestWriteAfterRemoval: a write to a full store waits for the blocks of a large file that was removed and is being freed.
func TestWriteAfterRemoval(t *testing.T) {
	for _, thin := range []bool{false, true} {
		w := newWorld(t, 2*freeWholeBlocks)
		m := w.mount(Options{ReserveBatch: 8})
		_, h := m.create(RootIno, "large")
		m.must(m.Allocate(ctx, nil, h, 0, (2*freeWholeBlocks-20)*blockSize, 0))
		m.must(m.Release(ctx, h))
		m.create(RootIno, "f")
		m.close()
		m = w.mount(Options{ReserveBatch: 8})
		session, generation, _, err := m.OpenSession(ctx, somebody, 0)
		m.must(err)
		h = h0(t, m, "f")
		ss := m.Server.cur.Load()
		ss.be.Store = &slowReaper{Store: ss.be.Store, twice: make(chan struct{})}
		m.must(m.Unlink(ctx, root, RootIno, "large"))
		write := func(ctx context.Context) error {
			_, err := m.Write(ctx, h, make([]byte, writeStep), 0, WriteOptions{Position: AtOffset})
			return err
		}
		if thin {
			_, err = m.Once(ctx, Request{Session: session, Who: somebody, Generation: generation, Number: 1}, write)
		} else {
			err = write(ctx)
		}
		m.must(err)
	}
}
