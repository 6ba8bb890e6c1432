package fs

import (
	"bytes"
	"context"
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/lockserver"
	"dfs/wal"
)

// TestOpenerDies: an unlinked file that only a server had open that died is freed by the one that unlinked it, though that one was told,
// when it got the lock which it still holds, that the file is open elsewhere.
func TestOpenerDies(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	a.write(h, string(bytes.Repeat([]byte("x"), 50_000)), 0)
	b.must(b.Unlink(ctx, root, RootIno, "f"))
	sweep := func() {
		t.Helper()
		b.must(b.Server.cur.Load().sweeper.sweep(ctx, nil))
		b.must(b.SyncAll(ctx))
	}
	sweep()
	sweep()
	if got := a.read(h, 5, 1000); got != "xxxxx" {
		t.Errorf("read %q of a file that another swept", got)
	}
	sweep()
	a.must(a.SyncAll(ctx))
	_, _, used := w.disk.Counts()
	a.clerk.End(errors.Of(errors.KindSessionEnded))
	sweep()
	if _, _, now := w.disk.Counts(); now+10 > used {
		t.Errorf("%d blocks were in use while the file was open, %d after all who had it open died", used, now)
	}
	_, err := b.GetAttr(ctx, root, ino)
	want(t, "the inode", err, syscall.ESTALE)
}

// TestRemovedWhileListed: a directory that another server removes while it is open here is freed after it was closed.
func TestRemovedWhileListed(t *testing.T) {
	w := newWorld(t, 1<<16)
	a, b := w.mount(Options{}), w.mount(Options{})
	e, err := a.Mkdir(ctx, root, RootIno, "d", 0o755)
	a.must(err)
	h, err := a.OpenDir(ctx, root, e.Attr.Ino)
	a.must(err)
	b.must(b.Rmdir(ctx, root, RootIno, "d"))
	sweep := func() {
		for _, m := range []*mount{a, b} {
			m.must(m.cur.Load().sweeper.sweep(ctx, nil))
		}
	}
	sweep()
	if got := b.attr(e.Attr.Ino); got.Nlink != 0 {
		t.Errorf("%d links", got.Nlink)
	}
	a.must(a.ReleaseDir(ctx, h))
	sweep()
	b.gone(e.Attr.Ino)
}

// TestClosedWhileLockIsAway: a file that another server unlinked is freed after it was closed here, though its lock could not be had then.
func TestClosedWhileLockIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<16)
		a, b := w.mount(Options{QuorumWait: 20 * time.Millisecond}), w.mount(Options{})
		ino, h := a.create(RootIno, "f")
		b.must(b.Unlink(ctx, root, RootIno, "f"))
		lock := lockserver.Request{ID: lockserver.LockID(ino), Mode: lockserver.Exclusive}
		b.must(b.clerk.Acquire(ctx, lock))
		a.must(a.Release(ctx, h))
		a.cur.Load().bg.Wait()
		b.clerk.Unpin(lock.ID)
		for _, m := range []*mount{a, b} {
			m.must(m.cur.Load().sweeper.sweep(ctx, nil))
		}
		b.gone(ino)
	})
}

// TestListsOfFormerSession: what a server does with the orphans of its former session is sound for fsck at every moment.
func TestListsOfFormerSession(t *testing.T) {
	w := newWorld(t, 1<<16)
	m := w.mount(Options{})
	tmp, _, _, err := m.Tmpfile(ctx, root, RootIno, 0o644, syscall.O_RDWR)
	m.must(err)
	open, _ := m.create(RootIno, "open")
	m.must(m.Unlink(ctx, root, RootIno, "open"))
	m.must(m.SyncAll(ctx))
	m.clerk.End(errors.Of(errors.KindSessionEnded))
	w.attach(m)
	_, err = m.Link(ctx, root, tmp.Attr.Ino, RootIno, "linked")
	m.must(err)
	m.must(m.SyncAll(ctx))
	if got := w.fsck(); got.Files != 1 || got.Orphans != 1 {
		t.Errorf("%d files and %d orphans after the link", got.Files, got.Orphans)
	}
	m.must(m.cur.Load().sweeper.inherit(ctx, layout.Orphan{Ino: uint64(open), Kind: layout.OrphanUnlinked})) // the old list is still there
	m.must(m.SyncAll(ctx))
	w.fsck()
	m.must(m.cur.Load().sweeper.sweep(ctx, nil))
	m.must(m.SyncAll(ctx))
	w.fsck()
}

// TestFreedInSteps: whoever has just looked up a large file that is unlinked finds it as it was or not at all, but never an empty one in its place.
func TestFreedInSteps(t *testing.T) {
	w := newWorld(t, 1<<20)
	a := w.mount(Options{})
	ino, h := a.create(RootIno, "big")
	a.must(a.Allocate(ctx, nil, h, 0, 600<<20, 0))
	a.must(a.Release(ctx, h))
	a.must(a.Unlink(ctx, root, RootIno, "big"))
	for {
		e, err := a.GetAttr(ctx, root, ino)
		if errors.Is(err, errors.KindStale) {
			break
		}
		a.must(err)
		if e.Attr.Size != 600<<20 {
			t.Fatalf("a file of %d bytes where the unlinked one was", e.Attr.Size)
		}
	}
	a.must(a.SyncAll(ctx))
	w.fsck()
}

// TestDamagedOrphan: an unlinked file whose inode is damaged does not keep the space of all others that were left behind.
func TestDamagedOrphan(t *testing.T) {
	w := newWorld(t, 1<<16)
	a, b := w.mount(Options{}), w.mount(Options{})
	bad, _ := a.create(RootIno, "bad")
	for _, m := range []*mount{a, b} {
		for i := range 20 {
			_, _ = m.create(RootIno, fmt.Sprint(i))
			m.must(m.Unlink(ctx, root, RootIno, fmt.Sprint(i)))
		}
	}
	a.must(a.Unlink(ctx, root, RootIno, "bad"))
	for _, m := range []*mount{a, b} {
		m.must(m.SyncAll(ctx))
		m.clerk.End(errors.Of(errors.KindSessionEnded))
	}
	w.disk.Each(func(at wal.Addr, data []byte) {
		if at == layout.InodeAddr(uint64(bad)) {
			data[17] ^= 0xff
		}
	})
	c := w.mount(Options{})
	for range 2 {
		want(t, "looking after orphans", c.cur.Load().sweeper.sweep(ctx, nil), errors.Errno(errors.Of(errors.KindCorrupt)))
	}
	c.must(c.SyncAll(ctx))
	inodes := 0
	w.disk.Each(func(at wal.Addr, _ []byte) {
		if at.VDisk&layout.TableVDiskBit != 0 {
			inodes++
		}
	})
	if inodes != 2 {
		t.Errorf("%d inodes are left, want the root's and the damaged one", inodes)
	}
}

// TestAdoptionWaits: a server that waits for a file that a dead one left behind does not keep the list, which the others want too.
func TestAdoptionWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<16)
		a, b, c := w.mount(Options{}), w.mount(Options{}), w.mount(Options{})
		ino, _ := a.create(RootIno, "f")
		a.must(a.Unlink(ctx, root, RootIno, "f"))
		a.must(a.SyncAll(ctx))
		list := lockserver.LockOrphans + lockserver.LockID(a.clerk.Session().Writer)
		a.clerk.End(errors.Of(errors.KindSessionEnded))
		file := lockserver.LockID(ino)
		c.must(c.clerk.Acquire(ctx, lockserver.Request{ID: file, Mode: lockserver.Exclusive}))
		swept := make(chan error, 1)
		go func() { swept <- b.cur.Load().sweeper.sweep(ctx, nil) }()
		synctest.Wait()
		short, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if err := c.clerk.Acquire(short, lockserver.Request{ID: list, Mode: lockserver.Exclusive}); err != nil {
			t.Errorf("the list: %v", err)
		} else {
			c.clerk.Unpin(list)
		}
		c.clerk.Unpin(file)
		b.must(<-swept)
		_, err := b.GetAttr(ctx, root, ino)
		want(t, "the file", err, syscall.ESTALE)
		b.must(b.SyncAll(ctx))
		w.fsck()
	})
}

// TestAdoptionWithoutQuorum: an adoption that is begun again, because its records got no answer in time, does not give the list's pages back a second time.
func TestAdoptionWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<16)
		a, b := w.mount(Options{}), w.mount(Options{})
		a.create(RootIno, "f")
		a.must(a.Unlink(ctx, root, RootIno, "f"))
		a.must(a.SyncAll(ctx))
		a.clerk.End(errors.Of(errors.KindSessionEnded))
		b.store.Hold(true)
		for range 2 {
			want(t, "looking after orphans", b.cur.Load().sweeper.sweep(ctx, nil), syscall.EIO)
		}
		b.store.Hold(false)
		b.must(b.cur.Load().sweeper.sweep(ctx, nil))
		b.must(b.SyncAll(ctx))
		w.fsck()
	})
}
