package replay

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/vocab/feed"
)

// The CPU times of a look and of a scan on a small server.
const lookTime, scanTime = 100 * time.Microsecond, 20 * time.Millisecond

// demandWorld counts what a mount that subscribes on demand does.
type demandWorld struct {
	*world
	watcher                    atomic.Uint32 // the thread that has a watch, or 0
	looks, searches            atomic.Int32
	subscriptions, subscribers atomic.Int32
}

func withDemand(t *testing.T, f func(*testing.T, *demandWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &demandWorld{world: newWorld()}
		w.Replayer.kernel = w
		w.started = time.Now().Add(24 * time.Hour) // so no helper process starts
		w.opt.Subscribe = func(ctx context.Context) *feed.Queue {
			w.subscriptions.Add(1)
			w.subscribers.Add(1)
			context.AfterFunc(ctx, func() { w.subscribers.Add(-1) })
			return feed.NewQueue("full")
		}
		go w.Run(t.Context())
		f(t, w)
	})
}

func (w *demandWorld) HasWatch(threads []uint32) (found bool, cpu time.Duration) {
	watcher := w.watcher.Load()
	if threads == nil {
		w.searches.Add(1)
		return watcher != 0, scanTime
	}
	w.looks.Add(1)
	return threads[0] == watcher, lookTime
}

func (w *demandWorld) request(thread uint32) {
	w.Nodes.CountRequest(root, thread, 1)
	w.Nodes.CountRequest(root, thread, -1)
}

func (w *demandWorld) expectSubscribers(t *testing.T, after time.Duration, want int32, when string) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if got := w.subscribers.Load(); got != want {
		t.Fatalf("%s: %d subscribers, want %d", when, got, want)
	}
}

func (w *demandWorld) cpu() time.Duration {
	return time.Duration(w.looks.Load())*lookTime + time.Duration(w.searches.Load())*scanTime
}

func TestUnwatchedMountDoesNotSubscribe(t *testing.T) {
	withDemand(t, func(t *testing.T, w *demandWorld) {
		const busy = 10 * time.Minute
		for range busy / (10 * time.Millisecond) {
			w.request(reader)
			time.Sleep(10 * time.Millisecond)
		}
		if w.looks.Load() == 0 || w.searches.Load() == 0 || w.cpu() > busy/190 {
			t.Errorf("%d looks and %d scans took %v of %v", w.looks.Load(), w.searches.Load(), w.cpu(), busy)
		}
		time.Sleep(dormantAfter + time.Minute)
		before := w.cpu()
		time.Sleep(time.Hour)
		if spent := w.cpu() - before; spent > 0 {
			t.Errorf("a dormant mount has searched for %v", spent)
		}
		if n := w.subscriptions.Load(); n > 0 {
			t.Errorf("%d subscriptions", n)
		}
	})
}

func TestSubscriptionFollowsTheWatches(t *testing.T) {
	withDemand(t, func(t *testing.T, w *demandWorld) {
		w.expectSubscribers(t, time.Hour, 0, "without a watch")
		w.request(reader)
		time.Sleep(3 * lookDelay / 2) // the first scan is too early
		w.watcher.Store(reader)
		w.expectSubscribers(t, lookDelay, 1, "after a request and a watch")
		w.expectSubscribers(t, time.Hour, 1, "while the watch lasts")

		w.watcher.Store(0)
		w.expectSubscribers(t, linger/2, 1, "between two watches")
		w.expectSubscribers(t, linger, 0, "after the last watch")

		w.request(reader)
		time.Sleep(2 * time.Minute) // the longest lease
		w.watcher.Store(reader + 1)
		w.expectSubscribers(t, searchRestFactor*scanTime+lookDelay, 1, "after a watch that has sent no request")
		if n := w.subscriptions.Load(); n != 2 {
			t.Errorf("%d subscriptions, want 2", n)
		}
	})
}
