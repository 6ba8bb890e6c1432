package fs

import (
	"sync"
	"time"

	"dfs/fs/internal/contents"
	"dfs/internal/base/progress"
	"dfs/internal/pool/slot"
)

const (
	// prefetchesMax bounds the background reads of one session, unless a far link needs more to stay busy.
	prefetchesMax = 8
	// leadRoundTrips of data keep a link busy. While the read-ahead itself limits the rate, it grows by this factor.
	leadRoundTrips = 3
	// yieldFor is how long the read-ahead on a slow link pauses after another reader's miss.
	yieldFor = 2 * progress.WindowTime
	// slowStartTrips is how long TCP takes for a piece on a new connection.
	slowStartTrips = 5
	// longestKept is how long a read counts as recent. A paused read-ahead then measures the link again.
	longestKept = 30 * time.Second
)

// readBudget keeps all read-ahead of a session within what the link brings in about a second. So a program's own reads
// and a revoke wait no longer behind it. The zero value is ready for use, and is safe for concurrent use.
type readBudget struct {
	mu       sync.Mutex
	window   progress.Window
	reads    int
	inFlight int64

	longest   time.Duration // of the recent reads
	longestAt time.Time

	missedBy *handle // the last reader that has waited for data that no read-ahead could have foreseen
	missedAt time.Time
}

// bytes returns how far a reader may be ahead. With less than a piece, no read-ahead would measure the link again.
func (b *readBudget) bytes() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(int(b.window.Bytes()), slot.PieceBytes)
}

// note records a read that has needed no admission.
func (b *readBudget) note(bytes int64, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if bytes > 0 && took < progress.WindowTime {
		b.noteLocked(bytes, bytes, took)
	}
}

// leadFor returns how far a reader must be ahead to keep a link with that round trip busy.
func (b *readBudget) leadFor(roundTrip time.Duration) int {
	if roundTrip == 0 {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return int(min(b.window.BytesIn(leadRoundTrips*roundTrip), readAheadFarMax))
}

// isSlow reports whether the default read-ahead is known to take more than a second. Only a long read proves that,
// because a short one measures the round trip or a seek.
func (b *readBudget) isSlow(roundTrip time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	isProven := b.longest > progress.Tick+slowStartTrips*roundTrip && time.Since(b.longestAt) < longestKept
	return isProven && b.window.BytesIn(progress.WindowTime) < readAheadDefault
}

func (b *readBudget) isBusy() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.reads > 0
}

func (b *readBudget) noteLocked(bytes, queued int64, took time.Duration) {
	b.window.Note(bytes, queued, took)
	if took > b.longest || time.Since(b.longestAt) >= longestKept {
		b.longest, b.longestAt = took, time.Now()
	}
}

// noteMiss records that h begins a run with data that is not cached.
func (b *readBudget) noteMiss(h *handle) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.missedBy, b.missedAt = h, time.Now()
}

// othersWait reports whether a reader other than h has had such a miss lately. Its next one probably follows soon.
func (b *readBudget) othersWait(h *handle) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.missedBy != h && time.Since(b.missedAt) < yieldFor
}

// begin admits a read of so many bytes, or returns nil. The caller passes the bytes that it has fetched to end.
func (b *readBudget) begin(bytes int64, roundTrip time.Duration) (end func(fetched int64)) {
	readsMax := max(prefetchesMax, b.leadFor(roundTrip)/(contents.ReadRun*blockSize))
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reads >= readsMax || b.inFlight >= b.window.Bytes() {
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
			b.noteLocked(fetched, ahead+fetched, time.Since(began))
		}
	}
}
