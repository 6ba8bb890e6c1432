package direct

import "time"

const (
	windowBytesMin, windowBytesMax = 4 << 20, 24 << 20
	// The window grows while batches take less than growBelow, and shrinks while they take more than shrinkAbove.
	growBelow, shrinkAbove = 550 * time.Millisecond, 700 * time.Millisecond
	// contentionLasts is how long the window shrinks after a small flush has waited behind a stream.
	contentionLasts = time.Second
	// Each batch costs a hard disk one sync, so batches are large. The window holds two batches plus spareBytes. That
	// keeps the link busy while one batch is being synced.
	batchBytesMax, spareBytes = 6 << 20, 2 << 20
	// Operations of up to smallBytes may exceed the window by smallRoom, so that a stream does not delay them.
	smallBytes, smallRoom = 32 << 10, 2 << 20
	// promiseFor is how long room is kept for admitted operations. It is short, because one that fails never arrives.
	promiseFor = 50 * time.Millisecond
)

// window bounds the bytes in the queue. An fsync or a revoke waits for all that is queued before it, so the size follows
// the time that the queue takes to drain. Queue.mu guards the window. Its methods get the queue's bytes as queued.
type window struct {
	size, sizeMax int64
	// shrunk is a quarter of the bytes that have left since the last held write, and is taken off the size. So after
	// the end of a stream the queue empties, without stopping the other writers.
	shrunk         int64
	drainers       int // the calls of DrainFile, which keep large operations out
	contendedUntil time.Time
	promised       int64 // to admitted operations that have not arrived
	promisedAt     time.Time
	waiters        []*waiter
}

func newWindow(cacheBytes int64) window {
	return window{size: windowBytesMin, sizeMax: min(max(cacheBytes/4, windowBytesMin), windowBytesMax)}
}

// waiter is an operation that waits for room.
type waiter struct {
	bytes    int64
	woken    chan struct{}
	admitted bool // false if the queue has emptied first, so that the operation must ask the log
}

// full reports whether operations wait for room.
func (w *window) full() bool { return len(w.waiters) > 0 }

func (w *window) limit() int64 { return w.size - w.shrunk }

// enter admits an operation and returns nil, or adds a waiter for it. Waiters are served in order.
func (w *window) enter(queued, bytes int64) *waiter {
	if queued == 0 {
		return nil
	}
	if bytes <= smallBytes && queued < w.limit()+smallRoom {
		return nil
	}
	if !w.full() && w.promise(queued, bytes) {
		return nil
	}
	next := &waiter{bytes: bytes, woken: make(chan struct{})}
	w.waiters = append(w.waiters, next)
	return next
}

// promise keeps room for an operation, if any is left.
func (w *window) promise(queued, bytes int64) bool {
	if now := time.Now(); now.Sub(w.promisedAt) >= promiseFor {
		w.promised = 0
		w.promisedAt = now
	}
	if w.drainers > 0 || queued+w.promised >= w.limit() {
		return false
	}
	w.promised += bytes
	return true
}

// arrive notes that an operation has entered the queue.
func (w *window) arrive(bytes int64) { w.promised = max(0, w.promised-bytes) }

// leave notes that an operation has left the queue, and wakes the waiters that fit now. An empty queue wakes them all.
func (w *window) leave(queued, bytes int64) {
	w.shrunk += bytes / 4
	for len(w.waiters) > 0 {
		next := w.waiters[0]
		next.admitted = w.promise(queued, next.bytes)
		if !next.admitted && queued > 0 {
			return
		}
		close(next.woken)
		w.waiters = w.waiters[1:]
	}
}

// batchBytes returns the size of a full batch.
func (w *window) batchBytes() int64 { return min(batchBytesMax, (w.size-spareBytes)/2) }

// resize notes that a batch has reached the pool so long after its last write.
func (w *window) resize(queued, batchBytes int64, took time.Duration) {
	step := batchBytes / 2
	contended := time.Now().Before(w.contendedUntil)
	inUse := queued > w.size/2
	switch {
	case contended:
		w.size = max(w.size-step, windowBytesMin)
	case took > shrinkAbove: // half a step, because each batch that is already in flight will be late too
		w.size = max(w.size-step/2, windowBytesMin)
	case took < growBelow && inUse:
		w.size = min(w.size+step, w.sizeMax)
	}
}
