package fs

import (
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/feed"
	"dfs/lockserver"
)

// withTwoMounts runs a test with two mounts, in virtual time.
func withTwoMounts(t *testing.T, test func(w *world, sleeper, desktop *mount)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<16)
		test(w, w.mount(Options{}), w.mount(Options{}))
	})
}

// leave makes the mount absent, after it has given back these locks.
func (m *mount) leave(unlocked ...Ino) {
	m.t.Helper()
	for _, ino := range unlocked {
		m.must(m.clerk.GiveBack(ctx, lockserver.LockID(ino)))
	}
	m.must(m.SyncAll(ctx))
	m.clerk.Leave()
}

func (m *mount) mustReturn() {
	m.t.Helper()
	synctest.Wait()
	if !m.clerk.Return() {
		m.t.Fatal("the absence was ended")
	}
}

func TestOnlyAStatEndsAnAbsence(t *testing.T) {
	withTwoMounts(t, func(_ *world, sleeper, desktop *mount) {
		ino, h := sleeper.create(RootIno, "f")
		sleeper.write(h, "hello", 0)
		sleeper.leave(RootIno)
		dir, err := desktop.OpenDir(ctx, kernelCaller, RootIno)
		desktop.must(err)
		desktop.must(desktop.ReadDir(ctx, dir, 0, true, func(e DirEntry) bool {
			if e.Name == "f" && e.Entry.AttrCacheable {
				t.Error("the listing lets the kernel keep attributes that have no lock")
			}
			return true
		}))
		if desktop.lookup(RootIno, "f").AttrCacheable {
			t.Error("the lookup lets the kernel keep attributes that have no lock")
		}
		sleeper.mustReturn()
		sleeper.write(h, " again", 5)
		sleeper.leave()
		if size := desktop.attr(ino).Size; size != 11 || sleeper.clerk.Return() {
			t.Errorf("a stat shows %d bytes, or has left the lock with the absent mount", size)
		}
	})
}

func TestTakeoverLeavesAnAbsentMountsLocks(t *testing.T) {
	withTwoMounts(t, func(_ *world, sleeper, desktop *mount) {
		const files = 20 // a few misses start the takeover
		for i := range files {
			sleeper.create(RootIno, strconv.Itoa(i))
		}
		sleeper.leave(RootIno)
		clerk := &countingClerk{Clerk: desktop.clerk}
		desktop.decorate(desktop.store, clerk)
		for i := range files {
			desktop.lookup(RootIno, strconv.Itoa(i))
		}
		if clerk.batches.Load() == 0 {
			t.Error("no takeover has asked for locks")
		}
		sleeper.mustReturn()
	})
}

func TestAReadDoesNotGuessAtAnAbsentMountsCost(t *testing.T) {
	for name, isOpen := range map[string]bool{"written before": false, "open for writing": true} {
		t.Run(name, func(t *testing.T) {
			withTwoMounts(t, func(_ *world, sleeper, desktop *mount) {
				ino, h := desktop.create(RootIno, "f")
				desktop.write(h, "hello", 0)
				if !isOpen {
					desktop.must(desktop.Release(ctx, h))
				}
				desktop.must(desktop.clerk.GiveBack(ctx, lockserver.LockID(ino)))
				sleeper.attr(ino)
				sleeper.leave()
				if size := desktop.attr(ino).Size; size != 5 {
					t.Errorf("a stat shows %d bytes", size)
				}
				sleeper.mustReturn()
			})
		})
	}
}

func TestProbesEndNoAbsence(t *testing.T) {
	withTwoMounts(t, func(_ *world, sleeper, desktop *mount) {
		ino, _ := sleeper.create(RootIno, "f")
		sleeper.leave()
		_, nameErr := desktop.ProbeName(ctx, feed.Place{Dir: uint64(RootIno), Name: "f"})
		_, attrErr := desktop.ProbeAttr(ctx, feed.AttrQuery{Ino: uint64(ino)})
		if !away.IsDeclined(nameErr) || !away.IsDeclined(attrErr) {
			t.Errorf("the probes have returned %v and %v", nameErr, attrErr)
		}
		sleeper.mustReturn()
	})
}

func TestClosingAndResumingEndNoAbsence(t *testing.T) {
	withTwoMounts(t, func(w *world, sleeper, desktop *mount) {
		closed, h := desktop.create(RootIno, "closed")
		open, _ := desktop.create(RootIno, "open")
		for _, ino := range []Ino{closed, open} {
			_, err := sleeper.SetAttr(ctx, root, ino, 0, SetAttr{Mode: new(uint32(0o600))})
			sleeper.must(err)
		}
		sleeper.leave()
		desktop.must(desktop.Release(ctx, h))
		synctest.Wait()
		desktop.clerk.End(errors.Of(errors.KindSessionEnded))
		w.attach(desktop)
		time.Sleep(time.Minute)
		sleeper.mustReturn()
		time.Sleep(2 * claimRetry)
		if desktop.clerk.Held(lockserver.LockID(open)) == lockserver.None {
			t.Error("the open file was not claimed after the other mount's return")
		}
	})
}

// orphanTwo unlinks two files on m. The sleeper has the first open and locked, and has closed the second.
func orphanTwo(m, sleeper *mount) (locked Handle, free Ino) {
	var handles []Handle
	for _, name := range []string{"locked", "free"} {
		ino, own := m.create(RootIno, name)
		m.must(m.Release(ctx, own))
		h, _, err := sleeper.Open(ctx, root, ino, syscall.O_RDWR)
		m.must(err)
		m.must(m.Unlink(ctx, root, RootIno, name))
		synctest.Wait()
		handles = append(handles, h)
		free = ino
	}
	m.must(m.SyncAll(ctx))
	sleeper.write(handles[0], "hello", 0)
	sleeper.attr(free)
	sleeper.cur.Load().bg.refuse() // or it would free the file itself
	m.must(sleeper.Release(ctx, handles[1]))
	sleeper.leave(free)
	return handles[0], free
}

func TestOrphansOfAnAbsentMountWait(t *testing.T) {
	frees := map[string]func(w *world, unlinker *mount){
		"sweeper": func(_ *world, unlinker *mount) {
			ss := unlinker.cur.Load()
			unlinker.opts.OrphanInterval = time.Second
			ss.spawn(ss.sweeper.run)
			time.Sleep(time.Minute)
		},
		"collector": func(w *world, unlinker *mount) {
			unlinker.clerk.End(errors.Of(errors.KindSessionEnded))
			var c Collector
			for range 3 {
				w.collect(&c)
				time.Sleep(time.Minute)
			}
		},
	}
	for name, free := range frees {
		t.Run(name, func(t *testing.T) {
			withTwoMounts(t, func(w *world, sleeper, desktop *mount) {
				locked, unlocked := orphanTwo(desktop, sleeper)
				free(w, desktop)
				sleeper.mustReturn()
				if got := sleeper.read(locked, 5, 0); got != "hello" {
					t.Errorf("the open file has %q", got)
				}
				_, err := sleeper.GetAttr(ctx, root, unlocked)
				want(t, "the other orphan", err, syscall.ESTALE)
			})
		})
	}
}

func TestMountsMoverSkipsWhatAnAbsentMountHasLocked(t *testing.T) {
	withPool(t, 64, 1024, func(_ *testing.T, f *pooledFile) {
		f.must(f.put(0, pieceBytes/2))
		sleeper := f.w.mount(Options{ReserveBatch: 64})
		sleeper.attr(f.ino)
		sleeper.leave()
		f.settle()
		sleeper.mustReturn()
	})
}
