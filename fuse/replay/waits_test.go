package replay

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/vocab/feed"
)

func (w *world) busyFor(d time.Duration) *time.Timer {
	w.threadsAreBusy.Store(true)
	return time.AfterFunc(d, func() { w.threadsAreBusy.Store(false) })
}

// expectDuration is for virtual time, and allows for polls.
func expectDuration(t *testing.T, what string, want time.Duration, f func()) {
	t.Helper()
	began := time.Now()
	f()
	if took := time.Since(began); took < want || took > want+10*time.Millisecond {
		t.Errorf("%s took %v, want %v", what, took, want)
	}
}

func TestNewDirectoryWaitsForItsWatcher(t *testing.T) {
	walk := func(w *world) { w.Nodes.CountOpen(dir, 0, 1) }
	for name, c := range map[string]struct {
		then       func(*world)
		busy, want time.Duration
	}{
		"a watcher that met the phantom": {func(w *world) { w.forget(dir) }, busyWait / 2, busyWait / 2},
		"a long walk":                    {walk, 3 * time.Second, 3 * time.Second},
		"an endless walk":                {walk, time.Hour, walkWait},
		"a program that works elsewhere": {func(*world) {}, time.Hour, busyWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			w.newDirs.expect(dir, root, time.Now())
			w.lookUp(atDir)
			c.then(w)
			defer w.busyFor(c.busy).Stop()
			expectDuration(t, name, c.want, func() { w.newDirs.await(t.Context(), dir) })
		})
	}
}

func TestWaitsInVainDoNotAddUp(t *testing.T) {
	for _, hasBusyVisitor := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, arrived := newWorld(), time.Now()
			w.threadsAreBusy.Store(true)
			for range 100 {
				w.newDirs.expect(dir, root, arrived)
				if hasBusyVisitor {
					w.lookUp(atDir)
				}
				w.newDirs.await(t.Context(), dir)
			}
			if took := time.Since(arrived); took < budgetMax || took > 3*budgetMax || len(w.Nodes.visits) > 0 {
				t.Errorf("100 directories took %v, and %d are left", took, len(w.Nodes.visits))
			}
		})
	}
}

func TestKnownWatcherNeedsNoBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.newDirs.expect(dir, root, time.Now())
		w.lookUp(atDir)
		w.newDirs.await(t.Context(), dir)
		w.newDirs.forReactions.charge(budgetMax)
		w.newDirs.expect(100, dir, time.Time{})
		expectDuration(t, "the wait", reactionWait, func() { w.newDirs.await(t.Context(), 100) })
	})
}

func TestReplayGivesWayToABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		push := func(count uint64) {
			for ino := range count {
				w.opt.Notices.Push(feed.Notice{Kind: feed.Create, Ino: ino, At: atFile})
			}
		}
		push(10)
		expectDuration(t, "a few changes", 0, func() { w.giveWay(t.Context(), root) })
		push(1000)
		expectDuration(t, "a burst elsewhere", 0, func() { w.giveWay(t.Context(), dir) })
		expectDuration(t, "a burst", burstPause, func() { w.giveWay(t.Context(), root) })
	})
}
