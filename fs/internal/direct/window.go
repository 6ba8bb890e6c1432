package direct

import (
	"time"

	"dfs/internal/pool/slot"
)

// An fsync or a revoke waits for all that is queued before it. So the window follows the time that the queue takes to drain.
const (
	windowBytesMin, windowBytesMax = 4 << 20, 24 << 20
	growBelow, shrinkAbove         = 350 * time.Millisecond, 550 * time.Millisecond
	// contentionLasts is how long the window stays at its minimum after a small flush has waited behind a stream.
	contentionLasts = time.Second
	// batchesPerWindow keeps the link busy while earlier batches are being synced.
	batchesPerWindow = 6
	// Operations of up to smallBytes may exceed the window by smallRoom, so that a stream does not delay them.
	smallBytes, smallRoom = 32 << 10, 2 << 20
	// promiseFor is short, because an operation that fails never arrives.
	promiseFor = 50 * time.Millisecond
)

// window bounds the bytes in the queue. It has no lock of its own.
type window struct {
	size, max      int64
	closing        int64 // grows while no write is held, so that the queue empties without stopping the writers
	shut           int   // the callers that keep large operations out
	contendedUntil time.Time
	promised       int64 // to operations that have not arrived
	promisedAt     time.Time
	waiters        []*waiter
}

func newWindow(cacheBytes int64) window {
	return window{size: windowBytesMin, max: min(max(cacheBytes/4, windowBytesMin), windowBytesMax)}
}

// waiter is an operation that waits for room.
type waiter struct {
	bytes    int64
	woken    chan struct{}
	admitted bool // false if the queue has emptied first
}

// enter returns nil if there is room. Waiters are served in order.
func (w *window) enter(queued, bytes int64) *waiter {
	if queued == 0 || bytes <= smallBytes && queued-smallRoom < w.size-w.closing || !w.full() && w.take(queued, bytes) {
		return nil
	}
	next := &waiter{bytes: bytes, woken: make(chan struct{})}
	w.waiters = append(w.waiters, next)
	return next
}

func (w *window) take(queued, bytes int64) bool {
	if now := time.Now(); now.Sub(w.promisedAt) >= promiseFor {
		w.promised, w.promisedAt = 0, now
	}
	if w.shut > 0 || queued+w.promised >= w.size-w.closing {
		return false
	}
	w.promised += bytes
	return true
}

func (w *window) full() bool { return len(w.waiters) > 0 }

func (w *window) arrive(bytes int64) { w.promised = max(0, w.promised-bytes) }

// leave notes that an operation has left the queue, and admits waiters.
func (w *window) leave(queued, bytes int64) {
	for w.closing += bytes / 4; w.full(); w.waiters = w.waiters[1:] {
		next := w.waiters[0]
		if next.admitted = w.take(queued, next.bytes); !next.admitted && queued > 0 {
			return
		}
		close(next.woken)
	}
}

func (w *window) batchPieces() int { return max(4, int(w.size/batchesPerWindow/slot.PieceBytes)) }

// sample notes that a batch has reached the pool so long after its last write. Only a window in use grows.
func (w *window) sample(queued int64, pieces int, took time.Duration) {
	bytes := int64(pieces) * slot.PieceBytes
	if took > shrinkAbove || time.Now().Before(w.contendedUntil) {
		w.size = max(w.size-bytes/2, windowBytesMin)
	} else if took < growBelow && queued > w.size/2 {
		w.size = min(w.size+bytes/2, w.max)
	}
}
