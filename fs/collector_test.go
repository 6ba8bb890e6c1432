package fs

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// collect runs one round of c under a session of its own, which must leave no orphan list.
func (w *world) collect(c *Collector) {
	w.t.Helper()
	s, err := New(Options{Kept: w.kept})
	if err != nil {
		w.t.Fatal(err)
	}
	m := &mount{Server: s, t: w.t, store: w.disk.Open()}
	m.clerk = w.locks.NewClerk(m.store, s)
	m.log, err = wal.NewWriter(m.store, wal.Options{})
	m.must(err)
	m.must(c.Round(ctx, s, Backend{Store: m.store, Clerk: m.clerk, Log: m.log}))
	m.close()
	if s.OrphansLeft() {
		w.t.Error("a round left an orphan list of its own")
	}
	m.clerk.End(errors.Of(errors.KindSessionEnded))
	m.must(m.log.Close())
	m.store.Close()
}

func (w *world) used() int64 {
	_, _, used := w.disk.Counts()
	return used
}

// TestCollectorFinishesFreeing: a file that was being freed when its mount died is gone after the first round.
func TestCollectorFinishesFreeing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<22)
		m := w.mount(Options{})
		empty := w.used()
		_, h := m.create(RootIno, "big")
		m.must(m.Allocate(ctx, nil, h, 0, 2<<30, 0))
		m.must(m.Release(ctx, h))
		m.must(m.SyncAll(ctx))
		m.cur.Load().bg.refuse()
		ino := m.lookup(RootIno, "big").Attr.Ino
		m.must(m.Unlink(ctx, root, RootIno, "big"))
		want(t, "the first turn", m.cur.Load().reaper.reapTurn(ctx, uint64(ino)), errors.Errno(errUnfinished))
		m.must(m.SyncAll(ctx))
		m.clerk.End(errors.Of(errors.KindSessionEnded))
		w.collect(new(Collector))
		if got := w.used(); got != empty {
			t.Errorf("%d blocks are in use, %d before the file was made", got, empty)
		}
		w.fsck()
	})
}

// TestCollectorSparesOpenFiles: an unlinked file survives while its opener is between two sessions, for the grace
// period each time, and is freed once the opener stays away.
func TestCollectorSparesOpenFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<16)
		m := w.mount(Options{})
		empty := w.used()
		_, h := m.create(RootIno, "f")
		m.write(h, "hello", 0)
		m.must(m.Unlink(ctx, root, RootIno, "f"))
		m.must(m.SyncAll(ctx))
		var c Collector
		const grace = 30 * time.Second
		for range 2 {
			m.clerk.End(errors.Of(errors.KindSessionEnded))
			w.collect(&c)
			time.Sleep(grace - time.Second)
			w.collect(&c)
			w.attach(m)
			m.cur.Load().bg.Wait() // it claims what it has open
			time.Sleep(grace)
			w.collect(&c)
			if got := m.read(h, 5, 0); got != "hello" {
				t.Fatalf("the file begins with %q", got)
			}
		}
		m.clerk.End(errors.Of(errors.KindSessionEnded))
		w.collect(&c)
		time.Sleep(grace)
		w.collect(&c)
		if got := w.used(); got != empty {
			t.Errorf("%d blocks are in use, %d before the file was made", got, empty)
		}
		w.fsck()
	})
}

// TestCollectorMakesNoFileSystem: the first mount, not a node, decides who owns the root directory.
func TestCollectorMakesNoFileSystem(t *testing.T) {
	w := newWorld(t, 1<<16)
	w.collect(new(Collector))
	if got := w.used(); got != 0 {
		t.Errorf("%d blocks were written", got)
	}
}

// TestCloseFreesUnlinkedFiles: an orderly end frees what only its own kernel had open, and leaves no list to adopt.
func TestCloseFreesUnlinkedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<22)
		m := w.mount(Options{})
		empty := w.used()
		_, h := m.create(RootIno, "big")
		m.must(m.Allocate(ctx, nil, h, 0, 2<<30, 0))
		m.must(m.Unlink(ctx, kernelCaller, RootIno, "big"))
		m.close()
		if got := w.used(); got != empty || m.OrphansLeft() {
			t.Errorf("%d blocks are in use, %d before the file was made; orphans left: %v", got, empty, m.OrphansLeft())
		}
		w.fsck()
	})
}

// TestCloseReportsOrphans: a file that another mount has open stays on the list, and the lock service is told so.
func TestCloseReportsOrphans(t *testing.T) {
	w := newWorld(t, 1<<16)
	a, b := w.mount(Options{}), w.mount(Options{})
	ino, _ := a.create(RootIno, "f")
	b.must(b.Unlink(ctx, root, RootIno, "f"))
	b.close()
	if !b.OrphansLeft() {
		t.Error("the list is reported as gone")
	}
	_, _, err := a.Open(ctx, root, ino, syscall.O_RDONLY)
	a.must(err)
}

// keptWriters is an away.KeptOrphans.
type keptWriters []uint64

func (k *keptWriters) Writers() []uint64       { return *k }
func (k *keptWriters) Release(context.Context) { *k = nil }

// The file outlasts two absences, because the successor takes the list. It goes once the leader gives that list up.
func TestCollectorSparesKeptLists(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.isLaundered.Store(true)
		empty := s.w.used()
		_, h := s.create(RootIno, "scratch")
		s.write(h, "hello", 0)
		s.must(s.Unlink(ctx, root, RootIno, "scratch"))
		s.must(s.SyncAll(ctx))
		var c Collector
		var kept keptWriters
		s.w.kept = &kept
		sleep := func() {
			kept = keptWriters{uint64(s.clerk.Session().Writer)}
			s.fence()
			s.w.collect(&c)
			time.Sleep(time.Hour)
			s.w.collect(&c)
		}
		for range 2 {
			sleep()
			s.w.attach(s.mount)
			s.must(s.cur.Load().sweeper.sweep(ctx, map[blockstore.WriterID]bool{}))
			if got := s.read(h, 5, 0); got != "hello" {
				t.Fatalf("the file begins with %q", got)
			}
		}
		sleep()
		kept.Release(ctx)
		s.w.collect(&c)
		if got := s.w.used(); got != empty {
			t.Errorf("%d blocks are in use, %d before the file was made", got, empty)
		}
		s.w.fsck()
	})
}
