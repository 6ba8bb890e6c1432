package direct

import (
	"time"

	"dfs/internal/base/progress"
	"dfs/pool"
	"dfs/pool/slot"
)

const (
	limitBytesMin, limitBytesFirst, limitBytesMax = 2 << 20, 4 << 20, 24 << 20
	// The queue holds what the pool takes in diskTimes waits for a disk, so that the link stays busy during the syncs.
	// With fast disks it holds queueTimeMin, which is four batches on a link of 200 Mbit/s.
	queueTimeMin, queueTimeMax, diskTimes = 170 * time.Millisecond, 600 * time.Millisecond, 5
	// queueTimePerDisk lengthens the queue for wide stripes, whose Puts wait for the busiest of many links.
	queueTimePerDisk = 45 * time.Millisecond
	// queueRoundTrips lengthens it on a far link. A batch may wait for a grant, for its node to begin, for TCP's slow
	// start and for its reply. Meanwhile the other batches must keep the link busy.
	queueRoundTrips = 6
	// batchesPerQueue is the most batches into which a full queue is divided.
	batchesPerQueue = 6
	// passingRoom is how far operations that pass the waiters may exceed the limit, at most.
	passingRoom = 2 << 20
	// promiseFor is how long room is kept for admitted operations. It is short, because one that fails never arrives.
	promiseFor = 50 * time.Millisecond
)

// sizeLimit bounds the bytes in the queue. An fsync or a revoke waits for all that is queued before it, so the size
// follows the time that the queue takes to drain. Queue.mu guards it. Its methods get the queue's bytes as queued.
type sizeLimit struct {
	size, sizeMax int64
	window        progress.Window // overrides size on a slow link
	link          progress.Link
	target        time.Duration // in which the queue should drain on a near link
	// shrunk is a quarter of the bytes that have left since the last delayed write, and is taken off the size. So after
	// the end of a stream the queue empties, without stopping the other writers.
	shrunk     int64
	streamed   int64 // what the queue held after the last delayed write
	promised   int64 // to admitted operations that have not arrived
	promisedAt time.Time
	waiters    []*waiter
}

func newSizeLimit(cacheBytes int64, link progress.Link) sizeLimit {
	sizeMax := min(max(cacheBytes/4, limitBytesFirst), limitBytesMax)
	return sizeLimit{size: limitBytesFirst, sizeMax: sizeMax, target: queueTimeMin, link: link}
}

// waiter is an operation that waits for room.
type waiter struct {
	bytes    int64
	woken    chan struct{}
	admitted bool // false if the operation must ask again, because the queue has emptied or a pause has begun
}

// full reports whether operations wait for room.
func (l *sizeLimit) full() bool { return len(l.waiters) > 0 }

func (l *sizeLimit) current() int64 { return l.allowed() - l.shrunk }

func (l *sizeLimit) allowed() int64 {
	if window := l.window.Bytes(); window < l.size && l.link.Slow() {
		return window
	}
	return l.size
}

// forPassing returns the limit for the operations that pass the waiters. On a slow link they get less room. It begins
// behind the last delayed write, which may by itself be larger than the queue should be.
func (l *sizeLimit) forPassing() int64 {
	allowed := l.allowed()
	return min(allowed+passingRoom, max(allowed, l.streamed)+allowed+slot.PieceBytes) - l.shrunk
}

// enter admits an operation and returns nil, or adds a waiter for it. Waiters are served in order.
func (l *sizeLimit) enter(queued, bytes int64, passes bool) *waiter {
	if queued == 0 {
		return nil
	}
	if passes && queued < l.forPassing() {
		return nil
	}
	if !l.full() && l.promise(queued, bytes) {
		return nil
	}
	next := &waiter{bytes: bytes, woken: make(chan struct{})}
	l.waiters = append(l.waiters, next)
	return next
}

// promise keeps room for an operation, if any is left.
func (l *sizeLimit) promise(queued, bytes int64) bool {
	if now := time.Now(); now.Sub(l.promisedAt) >= promiseFor {
		l.promised = 0
		l.promisedAt = now
	}
	if queued+l.promised >= l.current() {
		return false
	}
	l.promised += bytes
	return true
}

// arrive notes that an operation has entered the queue.
func (l *sizeLimit) arrive(bytes int64) { l.promised = max(0, l.promised-bytes) }

// leave notes that an operation has left the queue, and wakes the waiters that fit now. An empty queue wakes them all.
func (l *sizeLimit) leave(queued, bytes int64) {
	l.shrunk += bytes / 4
	l.wakeFitting(queued)
}

func (l *sizeLimit) wakeFitting(queued int64) {
	for len(l.waiters) > 0 {
		next := l.waiters[0]
		next.admitted = l.promise(queued, next.bytes)
		if !next.admitted && queued > 0 {
			return
		}
		close(next.woken)
		l.waiters = l.waiters[1:]
	}
}

// followLink wakes the waiters as soon as a far link has proved fast, which is several round trips before its first
// batch leaves. It returns when to look again.
func (l *sizeLimit) followLink(queued int64) time.Duration {
	distance := progress.Distance(l.link)
	if distance == 0 || l.window.Bytes() >= l.size {
		return progress.Tick
	}
	l.wakeFitting(queued)
	return min(distance, progress.Tick)
}

// dismiss makes all waiters ask again.
func (l *sizeLimit) dismiss() {
	for _, w := range l.waiters {
		close(w.woken)
	}
	l.waiters = nil
}

// batchBytes returns the size from which a batch is full. Each batch costs a sync. So the part of the queue beyond
// queueTimeMin is divided into just two batches: one is sent while the other is synced.
func (l *sizeLimit) batchBytes() int64 {
	forDisks := int64(float64(l.size) * float64(l.target-queueTimeMin) / float64(l.target))
	return max(l.size/batchesPerQueue, forDisks/2)
}

// resize notes that a batch has reached the pool so long after its last write.
func (l *sizeLimit) resize(queued, batchBytes int64, took time.Duration, cost pool.PutCost) {
	needed := max(diskTimes*cost.DiskTime, time.Duration(cost.Disks)*queueTimePerDisk)
	l.target = min(max(needed, queueTimeMin), queueTimeMax)
	l.window.Note(batchBytes, queued, took-cost.DiskTime)
	// If all batches of the queue miss the target by one fraction, they together correct half of that fraction.
	target := min(l.target+queueRoundTrips*progress.Distance(l.link), progress.WindowTime)
	miss := max(float64(target-took)/float64(target), -1)
	step := int64(miss * float64(batchBytes) / 2)
	if inUse := queued > l.size/2; inUse || step < 0 {
		l.size = min(max(l.size+step, limitBytesMin), l.sizeMax)
	}
}
