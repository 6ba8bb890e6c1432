package prefetch

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"dfs/fs/internal/contents"
	"dfs/internal/base/progress"
)

const (
	// slowRate is the bytes in a second below which a link is slow: the default read-ahead then takes over a second.
	slowRate = ReadAheadDefault
	// Only a read that takes longRead, beyond the round trips of TCP's slow start, proves a low rate. A shorter one
	// measures the round trip or a seek.
	longRead, slowStartTrips = 250 * time.Millisecond, 5
	// measuredBytesMin is the least data in flight that measures a rate. A lone small read may wait for a disk to wake.
	measuredBytesMin = 16 << 10
	// slowFor is how long a link counts as slow. A paused read-ahead then measures the link again.
	slowFor = 30 * time.Second
	// inodeBytesMin is about what an inode without inline contents takes on the link, with its lock. inodeBytesFirst is
	// the guess for any inode, until some have been read.
	inodeBytesMin, inodeBytesFirst = 256, 1024
)

// Budget keeps the speculative reads of a session within what the link and the disks bring in about a second. So a
// program's own reads and a revoke wait no longer behind them. It is safe for concurrent use.
type Budget struct {
	// ReadsAhead counts the reads in flight for sequential readers.
	ReadsAhead atomic.Int32

	link       func() progress.Link
	batches    atomic.Int32 // in progress
	inodeBytes atomic.Int64 // the mean in the last batch

	mu        sync.Mutex
	window    progress.Window
	inFlight  int64
	slowUntil time.Time
}

// Begin counts a read of about so many bytes as in flight. The caller tells end what has really arrived, and how fast.
// Begin refuses nothing: the caller looks at room first, unless a program waits for the read.
func (b *Budget) Begin(bytes int64) (end func(fetched int64, took time.Duration)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	ahead := b.inFlight
	b.inFlight += bytes
	return func(fetched int64, took time.Duration) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.inFlight -= bytes
		if fetched == 0 || ahead+fetched < measuredBytesMin {
			return
		}
		b.window.Note(fetched, ahead+fetched, took)
		isLong := took > longRead+slowStartTrips*b.link().RoundTrip()
		switch {
		case float64(fetched) >= slowRate*took.Seconds():
			b.slowUntil = time.Time{}
		case isLong && b.window.BytesIn(time.Second) < slowRate:
			b.slowUntil = time.Now().Add(slowFor)
		}
	}
}

// room returns the whole budget, and what is not in flight of it, in bytes. The latter may be negative.
func (b *Budget) room() (whole, free int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.window.Bytes(), b.window.Bytes() - b.inFlight
}

// roomForInodes is room in inodes.
func (b *Budget) roomForInodes() (whole, free int) {
	wholeBytes, freeBytes := b.room()
	return int(wholeBytes / b.bytesPerInode()), int(freeBytes / b.bytesPerInode())
}

func (b *Budget) bytesPerInode() int64 { return cmp.Or(b.inodeBytes.Load(), inodeBytesFirst) }

// lead returns how many bytes a sequential reader must be ahead to keep a far link busy.
func (b *Budget) lead(rules Rules) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return min(b.window.BytesIn(rules.lead), readAheadFarMax)
}

// admitsReadAhead reports whether one more such read may begin. The first always may, so batches cannot starve a reader.
func (b *Budget) admitsReadAhead(rules Rules) bool {
	_, free := b.room()
	reads, readsMax := int64(b.ReadsAhead.Load()), max(runningMax, b.lead(rules)/(contents.ReadRun*blockSize))
	return reads == 0 || free > 0 && reads < readsMax
}

// isSlow reports whether guesses would hold up the session's other requests: the rate is low, or a queue on the link is
// already as long as the whole budget.
func (b *Budget) isSlow() bool {
	isQueued := b.link().Slack() >= progress.WindowTime
	b.mu.Lock()
	defer b.mu.Unlock()
	return isQueued || time.Now().Before(b.slowUntil)
}
