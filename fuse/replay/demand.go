package replay

import (
	"context"
	"sync"
	"time"

	"dfs/internal/base/retry"
)

// This file subscribes to the feed only while a program watches the mount. Without a subscriber no file server announces
// anything, so an unwatched mount costs the other mounts nothing.
//
// The kernel does not report a new watch, but adds none without attributes that a request has fetched. So the search has
// two parts, and both rest while the mount is dormant:
//
//   - A look reads the descriptors of the threads that have just sent a request. It finds most watches.
//   - A scan reads those of all processes. It finds a watch for which the kernel had everything cached.

const (
	// lookDelay is the time that a thread gets from its request to its watch. It is also the least rest of a search.
	lookDelay = 100 * time.Millisecond
	// searchRestFactor times its CPU time is the rest after a look or a scan. So each kind takes at most 0.4% of a core.
	searchRestFactor = 250
	// scanRestMin keeps scans rare on a machine with few processes.
	scanRestMin = 2 * time.Second
	// linger is how long a subscription outlasts the last watch, because a script may start inotifywait for each event.
	linger = time.Minute
)

// runOnDemand replays whenever a program watches, until ctx ends.
func (r *Replayer) runOnDemand(ctx context.Context) {
	for r.awaitWatch(ctx) {
		subscribed, unsubscribe := context.WithCancel(ctx)
		r.opt.Notices = r.opt.Subscribe(subscribed)
		r.log.Info("a program watches this mount, so inotify reports the changes of other mounts")
		var replaying sync.WaitGroup
		replaying.Go(func() { r.replayAll(subscribed) })
		r.awaitNoWatch(ctx)
		unsubscribe()
		replaying.Wait()
		r.opt.Notices = nil
		r.owed = owedEvents{}
	}
}

// awaitWatch returns true once it has found a watch, and false when ctx has ended.
func (r *Replayer) awaitWatch(ctx context.Context) bool {
	var threads []uint32
	var nextLook, nextScan, scanned time.Time
	for retry.Sleep(ctx, lookDelay) == nil {
		now := time.Now()
		if !now.Before(nextLook) {
			if len(threads) > 0 && r.search(threads, &nextLook, 0) {
				return true
			}
			threads = r.Nodes.takeThreads()
		}
		switch isDormant := !scanned.Before(r.Nodes.lastRequest().Add(dormantAfter)); {
		case isDormant:
			select {
			case <-r.Nodes.requested:
			case <-ctx.Done():
			}
		case !now.Before(nextScan):
			scanned = now
			if r.search(nil, &nextScan, scanRestMin) {
				return true
			}
		}
	}
	return false
}

// awaitNoWatch returns when the scans have found no watch for the time linger, or when ctx has ended.
func (r *Replayer) awaitNoWatch(ctx context.Context) {
	const scanRest = linger / 6
	seen := time.Now()
	for next := seen.Add(scanRest); time.Since(seen) < linger && retry.Sleep(ctx, time.Until(next)) == nil; {
		if r.search(nil, &next, scanRest) {
			seen = time.Now()
		}
	}
}

// search calls Processes.HasWatch, and sets the time at which its rest ends.
func (r *Replayer) search(threads []uint32, next *time.Time, leastRest time.Duration) bool {
	found, cpu := r.kernel.HasWatch(threads)
	*next = time.Now().Add(max(searchRestFactor*cpu, leastRest))
	return found
}

// takeThreads returns the first few threads that have sent a request since the last call.
func (t *Nodes) takeThreads() []uint32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	threads := t.recent.threads
	t.recent.threads = nil
	return threads
}

func (t *Nodes) lastRequest() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.recent.last
}
