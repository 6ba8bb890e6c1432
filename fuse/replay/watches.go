package replay

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"dfs/internal/vocab/feed"
)

const (
	// A rest is the pause between two scans of /proc: restFactor times the last scan's duration, within these bounds. So
	// scans for changes that nobody watches take a tenth of a core.
	restFactor = 10
	restMin    = 10 * time.Millisecond
	restMax    = 5 * time.Second
	// refreshRests is the age, in rests, at which a scan is repeated although no notice waits. That finds removed watches.
	refreshRests = 10
	// undecidedMax is the number of queued notices that ends a rest early, so that the queue does not overflow.
	undecidedMax = 8192
	// dormantAfter is the time without a request after which the kernel's attributes of a node have surely expired. It is
	// the longest lease, which bounds their timeout, plus a minute for a task that waits for a CPU.
	dormantAfter = 3 * time.Minute
)

// watches tells the replay which changes it can skip. Only Replayer.Run uses it.
//
// FUSE does not show a watch, but a scan of /proc does. A change must get its event if the watch is older than the change.
// So a node counts as unwatched only in these cases:
//
//   - The kernel lacks it. A watch would keep the inode there.
//   - A scan has found no watch, and began after the change's notice arrived.
//   - A scan has found no watch, and the node is dormant: it has had no request since dormantAfter before that scan.
//     inotify_add_watch checks permissions, so fuse_permission would have sent a GETATTR for the expired attributes.
//
// A watch that a scan has found counts until the next scan. So the events of a known watch need none.
type watches struct {
	nodes   *Nodes
	log     *slog.Logger
	last    scan
	running chan scan            // nil between scans
	assumed map[uint64]time.Time // since when a directory counts as watched; a scan that begins later decides
}

// scan is one result of Processes.WatchedNodes.
type scan struct {
	watched      map[uint64]bool
	hidden       error // why /proc may hide watches; every node then counts as watched
	began, ended time.Time
}

func (s scan) rest() time.Duration {
	return min(max(restFactor*s.ended.Sub(s.began), restMin), restMax)
}

// verdict says whether a node has a watch. A notice gets the highest verdict of its nodes.
type verdict uint8

const (
	unknown   verdict = iota // the kernel lacks the node
	unwatched                // by the last scan
	undecided                // the last scan is too old
	watched
)

func (w *watches) judge(n *feed.Queued) verdict {
	result := unknown
	for _, id := range []uint64{n.At.Dir, n.To.Dir, n.Ino, n.Victim} {
		result = max(result, w.judgeNode(id, n.Since))
	}
	return result
}

func (w *watches) judgeNode(id uint64, arrived time.Time) verdict {
	_, isAssumed := w.assumed[id]
	switch {
	case !w.nodes.knows(id):
		return unknown
	case w.last.hidden != nil, w.last.watched[id], isAssumed:
		return watched
	case w.last.began.After(arrived), w.isDormant(id):
		return unwatched
	}
	return undecided
}

func (w *watches) isDormant(id uint64) bool {
	n, isDescribed := w.nodes.get(id)
	return isDescribed && n.requests == 0 && n.lastUse.Add(dormantAfter).Before(w.last.began)
}

// assume counts a new directory as watched. A recursive watcher adds its watch after the first changes there, and a scan
// for each directory would slow the replay of a tree.
func (w *watches) assume(dir uint64) { w.assumed[dir] = time.Now() }

func (w *watches) startScan() {
	if w.running != nil {
		return
	}
	result := make(chan scan, 1)
	w.running = result
	go func() {
		began := time.Now()
		nodes, err := w.nodes.kernel.WatchedNodes()
		result <- scan{watched: nodes, hidden: err, began: began, ended: time.Now()}
	}()
}

func (w *watches) finishScan(s scan) {
	if s.hidden != nil && w.last.hidden == nil {
		w.log.Info("the mount cannot see all inotify watches, so it raises events in each directory that was used here",
			"cause", s.hidden)
	}
	w.last = s
	w.running = nil
	maps.DeleteFunc(w.assumed, func(_ uint64, since time.Time) bool { return since.Before(s.began) })
}

// isWatched reports whether a notice may concern a watch. It waits for a scan if the last one cannot tell.
func (r *Replayer) isWatched(ctx context.Context, n *feed.Queued) bool {
	w := &r.watches
	select {
	case s := <-w.running:
		w.finishScan(s)
	default:
	}
	result := w.judge(n)
	for ; result == undecided; result = w.judge(n) {
		r.leave(ctx)
		if w.running == nil {
			r.restFromScanning(ctx)
			w.startScan()
		}
		select {
		case s := <-w.running:
			w.finishScan(s)
		case <-ctx.Done():
			return false
		}
	}
	if result != unknown && time.Since(w.last.ended) > refreshRests*w.last.rest() {
		w.startScan()
	}
	return result == watched
}

// restFromScanning ends early for a queued notice that has a watcher, because events keep their order.
func (r *Replayer) restFromScanning(ctx context.Context) {
	last := r.watches.last
	ctx, cancel := context.WithDeadline(ctx, last.ended.Add(last.rest()))
	defer cancel()
	queued := 0
	r.opt.Notices.Await(ctx, func(n feed.Queued) bool {
		queued++
		return queued >= undecidedMax || r.watches.judge(&n) == watched || r.newDirs.has(n.At.Dir)
	})
}
