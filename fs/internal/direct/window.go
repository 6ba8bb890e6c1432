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
	smallBytes, smallRoom = 32 << 10, 1 << 20
)

// window bounds the bytes in the queue. It has no lock of its own.
type window struct {
	size, max      int64
	closing        int64 // grows while no write is held, so that the queue empties without stopping the writers
	contendedUntil time.Time
	room           chan struct{} // nil if nobody waits
}

func newWindow(cacheBytes int64) window {
	return window{size: windowBytesMin, max: min(max(cacheBytes/4, windowBytesMin), windowBytesMax)}
}

// enter returns nil if there is room, or else a channel that is closed when there is.
func (w *window) enter(queued int64, bytes int) <-chan struct{} {
	if w.fits(queued) || bytes <= smallBytes && queued-smallRoom < w.size-w.closing {
		return nil
	}
	if w.room == nil {
		w.room = make(chan struct{})
	}
	return w.room
}

func (w *window) fits(queued int64) bool { return queued == 0 || queued < w.size-w.closing }

func (w *window) full() bool { return w.room != nil }

// leave notes that an operation of the given size has left.
func (w *window) leave(queued, bytes int64) {
	if w.closing += bytes / 4; w.full() && w.fits(queued) {
		close(w.room)
		w.room = nil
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
