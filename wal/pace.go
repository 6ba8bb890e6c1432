package wal

import (
	"time"

	"dfs/internal/base/progress"
)

// Records become durable in order, so an fsync or a revoke waits for everything that is queued before it. The queue is
// therefore limited by the time that it takes to drain. The minimum sizes keep a sink with a long round trip busy.
// On a slow link, a progress.Window overrides them.
const (
	drainTime     = 100 * time.Millisecond
	queueBytesMin = 4 << 20
	// A slow disk needs full batches, so the queue may reach batchedBytes if that much drains in batchedDrainTime.
	batchedBytes     = 12 << 20
	batchedDrainTime = time.Second

	// The contended limits apply for contentionLasts after a Flush has found the queue full, because more usually follow.
	contendedDrainTime     = 15 * time.Millisecond
	contendedQueueBytesMin = 2 << 20
	contentionLasts        = time.Second

	// A sample below sampleBytesMin measures the sink's latency, not its throughput.
	sampleBytesMin = 256 << 10

	// A link carries one more flush for each flushSpacing of its round trip, which is about the time of a commit.
	flushSpacing     = 2 * time.Millisecond
	flushesOnLinkMax = 16
)

// pace derives the limit on pending bytes from the sink's throughput. It has no lock of its own.
type pace struct {
	bytesPerSecond int64 // 0 before the first sample
	contendedUntil time.Time
	window         progress.Window
	link           progress.Link // may be nil
}

// fillsLink reports whether so many bytes are all that a slow link should have before it.
func (p *pace) fillsLink(bytes int64) bool {
	return p.link != nil && bytes >= p.window.Bytes() && p.link.Slow()
}

// flushesOnLink returns how many records may be in flight beyond Options.FlushesInFlight. A record to a far sink spends
// most of its time on the link, so a Flush that waited for it would lose a round trip while the sink is idle.
func (p *pace) flushesOnLink() int {
	if p.link == nil || !progress.IsFar(p.link) {
		return 0
	}
	return int(min(p.link.RoundTrip()/flushSpacing, flushesOnLinkMax))
}

// sample records how long the sink took to drain a queue of that many bytes, up to the end of a record.
func (p *pace) sample(recordBytes, bytes int64, took time.Duration) {
	p.window.Note(recordBytes, bytes, took)
	if bytes >= sampleBytesMin {
		p.bytesPerSecond = bytes * time.Second.Microseconds() / max(took.Microseconds(), 1)
	}
}

// noteContention records that a Flush waits while other callers fill the queue.
func (p *pace) noteContention(now time.Time) { p.contendedUntil = now.Add(contentionLasts) }

// limit returns how many bytes may be pending.
func (p *pace) limit(now time.Time) int64 {
	if now.Before(p.contendedUntil) {
		return max(p.bytesIn(contendedDrainTime), contendedQueueBytesMin)
	}
	return max(p.bytesIn(drainTime), min(p.bytesIn(batchedDrainTime), batchedBytes), queueBytesMin)
}

func (p *pace) bytesIn(d time.Duration) int64 { return p.bytesPerSecond * d.Milliseconds() / 1000 }
