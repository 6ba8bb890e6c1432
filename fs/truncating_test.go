package fs

import (
	"context"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/tests/support/fstest"
	"dfs/tests/support/tier"
)

// truncatedInSteps truncates "f" from 300 MiB to size, and returns the disk as it is before that and after each step.
func truncatedInSteps(t *testing.T, size uint64) (Ino, []*fstest.Disk) {
	w := newWorld(t, 1<<20)
	w.walTarget = 1 // each step makes a record of its own
	a := w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	a.must(a.Allocate(ctx, nil, h, 0, 300<<20, 0))
	a.must(a.SyncAll(ctx))
	w.disk.Keep()
	_, err := a.SetAttr(ctx, root, ino, h, SetAttr{Size: &size})
	a.must(err)
	a.must(a.SyncAll(ctx))
	return ino, w.disk.Kept()
}

// TestTruncationLeftToAnother: a truncation in steps that a file server did not finish is finished by the next one that writes to the file.
// That the orphan list of the first has the file until somebody looks at it is nothing wrong.
func TestTruncationLeftToAnother(t *testing.T) {
	tier.Slow(t)
	ino, disks := truncatedInSteps(t, 5000)
	for _, disk := range disks {
		after := newWorld(t, 1<<20)
		after.disk = disk
		b := after.mount(Options{})
		b.write(h0(t, b, "f"), "x", 0)
		b.must(b.SyncAll(ctx))
		after.fsck()
		b.must(b.cur.Load().sweeper.sweep(ctx, nil))
		b.must(b.SyncAll(ctx))
		if _, _, used := disk.Counts(); b.attr(ino).Size < 300<<20 && used > 10 {
			t.Errorf("%d blocks are left", used)
		}
		after.fsck()
	}
}

// TestUnlinkLeftToAnother: the same with a large file that is being freed: nobody finds it, and its blocks are freed by whoever adopts it.
func TestUnlinkLeftToAnother(t *testing.T) {
	tier.Slow(t)
	w := newWorld(t, 1<<20)
	w.walTarget = 1
	a := w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	a.must(a.Allocate(ctx, nil, h, 0, 300<<20, 0))
	a.must(a.Release(ctx, h))
	a.must(a.SyncAll(ctx))
	w.disk.Keep()
	a.must(a.Unlink(ctx, root, RootIno, "f"))
	a.reaped()
	a.must(a.SyncAll(ctx))
	kept := w.disk.Kept()
	for i, disk := range kept {
		after := newWorld(t, 1<<20)
		after.disk = disk
		after.fsck()
		b := after.mount(Options{})
		e, err := b.GetAttr(ctx, root, ino)
		if err == nil && e.Attr.Size != 300<<20 {
			t.Errorf("after record %d it has %d bytes", i, e.Attr.Size)
		}
		b.must(b.cur.Load().sweeper.sweep(ctx, nil))
		b.must(b.SyncAll(ctx))
		after.fsck()
		if _, _, used := disk.Counts(); i > 0 && used > 10 {
			t.Errorf("after record %d %d blocks are not freed", i, used)
		}
	}
	if len(kept) < 4 {
		t.Errorf("%d records", len(kept))
	}
}

// reaped waits until nothing is being freed in the background.
func (m *mount) reaped() {
	m.cur.Load().reaper.awaitAll(ctx)
}

// blindStore does not tell which blocks are present while blind is set.
type blindStore struct {
	blockstore.Store
	blind atomic.Bool
}

func (s *blindStore) Presence(ctx context.Context, span blockstore.ReadSpan, minIndex uint64) ([]byte, uint64, error) {
	if s.blind.Load() {
		return nil, 0, errors.Of(errors.KindUnavailable)
	}
	return s.Store.Presence(ctx, span, minIndex)
}

// TestTruncationOutlivesItsRest: a truncation does not fail once the file has its new size, which a kernel would not look at then. What
// remains to be freed is freed later.
func TestTruncationOutlivesItsRest(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	a.must(a.Allocate(ctx, nil, h, 0, 300<<20, 0))
	ss := b.Server.cur.Load()
	store := &blindStore{Store: ss.be.Store}
	ss.be.Store = store
	store.blind.Store(true)
	size := uint64(0)
	e, err := b.SetAttr(ctx, root, ino, 0, SetAttr{Size: &size})
	b.must(err)
	if e.Attr.Size != 0 {
		t.Errorf("%d bytes are left", e.Attr.Size)
	}
	store.blind.Store(false)
	b.write(h0(t, b, "f"), "x", 0)
	if blocks := b.attr(ino).Blocks; blocks != 8 {
		t.Errorf("%d sectors are left", blocks)
	}
	b.close()
	w.fsck()
}

// slowStore takes half a second to tell which blocks are present.
type slowStore struct{ blockstore.Store }

func (s slowStore) Presence(ctx context.Context, span blockstore.ReadSpan, minIndex uint64) ([]byte, uint64, error) {
	time.Sleep(time.Second / 2)
	return s.Store.Presence(ctx, span, minIndex)
}

// TestFreeingAmongOthers: while a server frees the blocks of a large file, which may take it minutes, the others get the file in between.
func TestFreeingAmongOthers(t *testing.T) {
	tier.Slow(t)
	const size, cut = (2*freeTurn + 2) * trimWindow * blockSize, 5000
	truncate := func(m *mount, ino Ino, size uint64) {
		_, err := m.SetAttr(ctx, root, ino, 0, SetAttr{Size: &size})
		m.must(err)
	}
	left := func(w *world, ino Ino) { // a truncation by one that cannot go on with it
		m := w.mount(Options{})
		store := &blindStore{Store: m.store}
		store.blind.Store(true)
		m.cur.Load().be.Store = store
		truncate(m, ino, 0)
	}
	for name, c := range map[string]struct {
		before func(w *world, ino Ino)
		do     func(m *mount, ino Ino)
		errno  syscall.Errno
		size   uint64 // in the end
	}{
		"truncate": {nil, func(m *mount, ino Ino) { truncate(m, ino, cut) }, 0, cut},
		"write":    {left, func(m *mount, ino Ino) { m.write(h0(t, m, "f"), "x", size) }, 0, size + 1},
		"allocate": {left, func(m *mount, ino Ino) { m.must(m.Allocate(ctx, nil, h0(t, m, "f"), 0, 2*cut, 0)) }, 0, 2 * cut},
		"unlink":   {nil, func(m *mount, ino Ino) { m.must(m.Unlink(ctx, root, RootIno, "f")) }, syscall.ESTALE, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1<<20)
				a, b := w.mount(Options{}), w.mount(Options{})
				ino, h := a.create(RootIno, "f")
				a.must(a.Allocate(ctx, nil, h, 0, size, 0))
				a.must(a.Release(ctx, h))
				a.must(a.SyncAll(ctx))
				if c.before != nil {
					c.before(w, ino)
				}
				b.cur.Load().be.Store = slowStore{b.store}
				done := make(chan struct{})
				go func() {
					defer close(done)
					c.do(b, ino)
				}()
				between := 0 // looks at the file
				for {
					time.Sleep(time.Second)
					_, err := a.GetAttr(ctx, root, ino)
					want(t, "a look at the file", err, c.errno)
					if _, _, used := w.disk.Counts(); used < trimWindow {
						break
					}
					between++
				}
				if between == 0 {
					t.Error("the lock was kept until all was free")
				}
				<-done
				if e, _ := a.GetAttr(ctx, root, ino); e.Attr.Size != c.size {
					t.Errorf("it has %d bytes in the end", e.Attr.Size)
				}
				synctest.Wait()
				b.must(b.SyncAll(ctx))
				w.fsck()
			})
		})
	}
}

// TestFreeingWithoutQuorum: a write that must wait for blocks that are being freed fails after one QuorumWait, as any, where nothing is acknowledged.
func TestFreeingWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<22)
		m := w.mount(Options{})
		const size = 4 * freeTurn * trimWindow * blockSize
		ino, h := m.create(RootIno, "f")
		m.must(m.Allocate(ctx, nil, h, 0, size, 0))
		m.must(m.SyncAll(ctx))
		m.store.Hold(true)
		cut := uint64(0)
		_, err := m.SetAttr(ctx, root, ino, h, SetAttr{Size: &cut})
		m.must(err)
		began := time.Now()
		_, err = m.Write(ctx, h, []byte("x"), size, WriteOptions{})
		want(t, "a write without a quorum", err, syscall.EIO)
		if took := time.Since(began); took != m.opts.QuorumWait {
			t.Errorf("it took %v", took)
		}
		m.store.Hold(false)
	})
}

// lockedPage is an Invalidator of a kernel that holds the page at that offset locked until its write is answered.
type lockedPage struct {
	usualKernel
	at       uint64
	answered chan struct{}
}

func (k *lockedPage) DropData(_ Ino, off, length uint64) {
	if off < k.at+blockSize && (length == 0 || k.at < off+length) {
		<-k.answered
	}
}
func (k *lockedPage) DropAttr(Ino)  {}
func (k *lockedPage) DropNames(Ino) {}

// TestWriteWhileFreeing: a write to a file whose blocks are still being freed does not wait for those behind it. One further behind does, and
// the others get the file meanwhile, although the kernel has its page locked.
func TestWriteWhileFreeing(t *testing.T) {
	tier.Slow(t)
	const size = 8 * freeTurn * trimWindow * blockSize
	for name, c := range map[string]struct{ off, length uint64 }{
		"at the start":                      {5000, 1},
		"behind":                            {size + 5000, 1},
		"behind, up to the end of its page": {size + 5000, 2*blockSize - 5000},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				off := c.off
				w := newWorld(t, 1<<22)
				k := &lockedPage{usualKernel{}, off / blockSize * blockSize, make(chan struct{})}
				a, b := w.mount(Options{}), w.mount(Options{Invalidator: k})
				ino, h := a.create(RootIno, "f")
				a.must(a.Allocate(ctx, nil, h, 0, size, 0))
				a.must(a.Release(ctx, h))
				a.must(a.SyncAll(ctx))
				b.cur.Load().be.Store = slowStore{b.store}
				var err error
				for range 2 { // the second does not wait for the first, either
					h, _, err = b.Open(ctx, root, ino, syscall.O_RDWR|syscall.O_TRUNC)
					b.must(err)
				}
				go func() {
					defer close(k.answered)
					_, err := b.Write(ctx, h, make([]byte, c.length), off, WriteOptions{Position: AtOffset})
					b.must(err)
				}()
				time.Sleep(time.Second)
				if left := a.attr(ino).Blocks * 512 / blockSize; left < trimWindow {
					t.Errorf("the file was kept from others until all was free")
				}
				<-k.answered
				if size := a.attr(ino).Size; size != off+c.length {
					t.Errorf("it has %d bytes", size)
				}
				time.Sleep(10 * time.Minute)
				b.must(b.SyncAll(ctx))
				if _, _, used := w.disk.Counts(); used > 10 {
					t.Errorf("%d blocks are left", used)
				}
				w.fsck()
			})
		})
	}
}

// TestTruncatedWhileOpen: what a truncation has left to be freed is freed while the file is open, also without a name.
func TestTruncatedWhileOpen(t *testing.T) {
	tier.Slow(t)
	for _, unlinked := range []bool{false, true} {
		w := newWorld(t, 1<<20)
		a, b := w.mount(Options{}), w.mount(Options{})
		ino, h := a.create(RootIno, "f")
		a.must(a.Allocate(ctx, nil, h, 0, (freeTurn+2)*trimWindow*blockSize, 0))
		h, _, err := b.Open(ctx, root, ino, syscall.O_RDWR)
		b.must(err)
		if unlinked {
			b.must(b.Unlink(ctx, root, RootIno, "f"))
		}
		store := &blindStore{Store: b.store}
		store.blind.Store(true)
		b.cur.Load().be.Store = store
		size := uint64(0)
		_, err = b.SetAttr(ctx, root, ino, h, SetAttr{Size: &size})
		b.must(err)
		b.reaped()
		store.blind.Store(false)
		b.write(h, "x", 0)
		b.must(b.cur.Load().sweeper.sweep(ctx, nil))
		b.must(b.SyncAll(ctx))
		if _, _, used := w.disk.Counts(); used > 10 {
			t.Errorf("unlinked %v: %d blocks are left", unlinked, used)
		}
		if got := b.read(h, 10, 0); got != "x" {
			t.Errorf("read %q", got)
		}
		w.fsck()
	}
}

// TestRoomWhileFreeing: who needs room while the blocks of a large file are freed waits until there is enough, not for all of them, and however long
// that takes.
func TestRoomWhileFreeing(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		const blocks = 4 * freeTurn * trimWindow
		w := newWorld(t, blocks+20)
		options := Options{ReserveBatch: 8, QuorumWait: 10 * time.Second}
		m := w.mount(options)
		_, h := m.create(RootIno, "old")
		m.must(m.Allocate(ctx, nil, h, 0, blocks*blockSize, 0))
		m.must(m.Release(ctx, h))
		m.create(RootIno, "f")
		m.close()
		m = w.mount(options)
		h = h0(t, m, "f")
		m.cur.Load().be.Store = slowStore{m.store}
		m.must(m.Unlink(ctx, root, RootIno, "old"))
		_, err := m.Write(ctx, h, make([]byte, writeStep), 0, WriteOptions{})
		want(t, "a write", err, 0)
		if _, _, used := w.disk.Counts(); used < 2*trimWindow {
			t.Errorf("a write has waited until all but %d blocks were free", used)
		}
		want(t, "an allocation", m.Allocate(ctx, nil, h, 0, (blocks-trimWindow)*blockSize, 0), 0)
	})
}

// TestNoRoomElsewhere: what is refused for want of room that no free block gives is refused at once while blocks are freed.
func TestNoRoomElsewhere(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		const blocks = 4 * freeTurn * trimWindow
		w := newWorld(t, 1<<22)
		m := w.mount(Options{})
		_, h := m.create(RootIno, "old")
		m.must(m.Allocate(ctx, nil, h, 0, blocks*blockSize, 0))
		m.must(m.Release(ctx, h))
		ino, _ := m.create(RootIno, "f")
		m.close()
		m = w.mount(Options{})
		m.cur.Load().be.Store = slowStore{m.store}
		m.must(m.Unlink(ctx, root, RootIno, "old"))
		var err error
		for i := 0; i < 100 && err == nil; i++ {
			err = m.SetXattr(ctx, root, ino, fmt.Sprintf("user.%0200d", i), nil, 0)
		}
		want(t, "one attribute too many", err, syscall.ENOSPC)
		if _, _, used := w.disk.Counts(); used < blocks {
			t.Errorf("it has waited until all but %d blocks were free", used)
		}
	})
}
