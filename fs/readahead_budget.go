package fs

import (
	"sync"
	"time"

	"dfs/internal/base/progress"
	"dfs/internal/pool/slot"
)

// prefetchesMax bounds the background reads of one session.
const prefetchesMax = 8

// readBudget keeps all read-ahead of a session within what the link brings in about a second. So a program's own reads
// and a revoke wait no longer behind it. The zero value is ready for use, and is safe for concurrent use.
type readBudget struct {
	mu       sync.Mutex
	window   progress.Window
	reads    int
	inFlight int64
}

// bytes returns how far a reader may be ahead. With less than a piece, no read-ahead would measure the link again.
func (b *readBudget) bytes() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(int(b.window.Bytes()), slot.PieceBytes)
}

// begin admits a read of so many bytes, or returns nil. The caller passes the bytes that it has fetched to end.
func (b *readBudget) begin(bytes int64) (end func(fetched int64)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reads == prefetchesMax || b.inFlight >= b.window.Bytes() {
		return nil
	}
	b.reads++
	b.inFlight += bytes
	began, ahead := time.Now(), b.inFlight-bytes
	return func(fetched int64) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.reads--
		b.inFlight -= bytes
		if fetched > 0 {
			b.window.Note(fetched, ahead+fetched, time.Since(began))
		}
	}
}
