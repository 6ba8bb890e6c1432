package replay

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/vocab/feed"
)

// slowScan is a scan on a desktop with very many watches.
const slowScan = 300 * time.Millisecond

var (
	createInDir  = feed.Notice{Kind: feed.Create, Ino: 100, At: feed.Place{Dir: dir, Name: "new"}}
	createInRoot = feed.Notice{Kind: feed.Create, Ino: 101, At: atNothing}
)

// withWatches runs f in a world whose kernel has a file and a directory, and no watch.
func withWatches(t *testing.T, f func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.scanTime = slowScan
		w.watchOnly()
		w.lookUp(atFile)
		w.lookUp(atDir)
		f(t, w)
		time.Sleep(slowScan) // a refresh may be running
	})
}

func (w *world) watchOnly(ids ...uint64) {
	nodes := map[uint64]bool{}
	for _, id := range ids {
		nodes[id] = true
	}
	w.watched.Store(&nodes)
}

// expectWatched judges a change that has just been made.
func (w *world) expectWatched(t *testing.T, what string, n feed.Notice, want bool) {
	t.Helper()
	if got := w.isWatched(t.Context(), &feed.Queued{Notice: n, Since: time.Now()}); got != want {
		t.Errorf("%s: counts as watched: %v", what, got)
	}
}

func TestEachNodeOfAChangeCanHaveTheWatch(t *testing.T) {
	const victim = 12
	move := feed.Notice{Kind: feed.Move, Ino: file, At: atFile, To: createInDir.At, Victim: victim}
	for id, want := range map[uint64]bool{root: true, dir: true, file: true, victim: true, 13: false} {
		withWatches(t, func(t *testing.T, w *world) {
			w.Referenced(id)
			w.watchOnly(id)
			w.expectWatched(t, "a move", move, want)
		})
	}
}

func TestWatchThatAScanHasMissedGetsItsEvent(t *testing.T) {
	withWatches(t, func(t *testing.T, w *world) {
		w.expectWatched(t, "without a watch", createInDir, false)
		w.watches.startScan()
		time.Sleep(slowScan / 2)
		w.watchOnly(dir)
		w.expectWatched(t, "with a watch that is newer than the running scan", createInDir, true)
	})
}

func TestMergedChangeIsAsNewAsItsLastPart(t *testing.T) {
	withWatches(t, func(t *testing.T, w *world) {
		write := feed.Notice{Kind: feed.Modify, Ino: file, At: atFile}
		w.opt.Notices.Push(write)
		w.expectWatched(t, "an earlier change", createInDir, false)
		w.watchOnly(file)
		w.opt.Notices.Push(write)
		if n, _ := w.opt.Notices.Pop(); !w.isWatched(t.Context(), &n) {
			t.Error("the write after the watch has no event")
		}
	})
}

func TestHiddenWatchesAreEverywhere(t *testing.T) {
	withWatches(t, func(t *testing.T, w *world) {
		w.watched.Store(nil)
		w.expectWatched(t, "a known directory", createInDir, true)
		w.forget(dir)
		w.expectWatched(t, "a directory that the kernel lacks", createInDir, false)
	})
}

func TestKnownWatchWaitsForNoScanAndEnds(t *testing.T) {
	withWatches(t, func(t *testing.T, w *world) {
		w.watchOnly(dir)
		w.expectWatched(t, "a new watch", createInDir, true)
		w.watchOnly()
		time.Sleep(time.Minute)
		expectDuration(t, "a known watch", 0, func() { w.expectWatched(t, "before the refresh", createInDir, true) })
		time.Sleep(2 * slowScan)
		w.expectWatched(t, "after the refresh", createInDir, false)
	})
}

func TestNewDirectoryCountsAsWatchedUntilALaterScan(t *testing.T) {
	withWatches(t, func(t *testing.T, w *world) {
		w.watches.startScan()
		time.Sleep(slowScan / 2)
		w.watches.assume(dir)
		time.Sleep(slowScan)
		w.expectWatched(t, "after an older scan", createInDir, true)
		w.expectWatched(t, "a change that needs a scan", feed.Notice{Kind: feed.Modify, Ino: file, At: atFile}, false)
		w.expectWatched(t, "after a later scan", createInDir, false)
	})
}

func TestScansTakeATenthOfTheTime(t *testing.T) {
	withWatches(t, func(t *testing.T, w *world) {
		began := time.Now()
		for time.Since(began) < time.Minute {
			w.expectWatched(t, "a steady writer", createInDir, false)
		}
		if busy := time.Duration(w.scans.Load()) * slowScan; busy > time.Since(began)/restFactor {
			t.Errorf("the scans took %v of %v", busy, time.Since(began))
		}
	})
}

func TestWatchedChangeEndsTheRest(t *testing.T) {
	withWatches(t, func(t *testing.T, w *world) {
		w.watchOnly(root)
		w.expectWatched(t, "the first change", createInDir, false)
		w.opt.Notices.Push(createInDir)
		time.AfterFunc(time.Second, func() { w.opt.Notices.Push(createInRoot) })
		expectDuration(t, "the wait", time.Second+slowScan, func() { w.expectWatched(t, "the second", createInDir, false) })
	})
}

func TestDormantDirectoryNeedsNoScan(t *testing.T) {
	withWatches(t, func(t *testing.T, w *world) {
		time.Sleep(dormantAfter + time.Second)
		w.expectWatched(t, "the first change", createInDir, false)
		expectDuration(t, "the second", 0, func() { w.expectWatched(t, "the second", createInDir, false) })
		w.Nodes.CountRequest(dir, reader, 1) // the GETATTR of inotify_add_watch
		w.Nodes.CountRequest(dir, reader, -1)
		w.watchOnly(dir)
		w.expectWatched(t, "after a request", createInDir, true)
	})
}
