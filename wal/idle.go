package wal

import "time"

// idleWatch notices that commits have stopped. The Writer's goroutine samples the count of operations, so Commit
// reads no clock and sets no timer. Once the Writer is idle, nothing is sampled.
type idleWatch struct {
	ops      uint64    // the count at the last sample
	since    time.Time // the first sample that saw this count
	expected time.Time // until when a commit is expected
}

// Expect implements Log.
func (w *Writer) Expect(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.idle.expected = time.Now().Add(d)
}

// sample returns the time until the next sample, or at most 0 if the Writer is idle.
// A commit is seen up to half of limit late, so the count must stay the same for the other half.
func (w *idleWatch) sample(now time.Time, ops uint64, limit time.Duration) time.Duration {
	if ops != w.ops {
		w.ops, w.since = ops, now
	}
	return limit/2 - min(now.Sub(w.since), now.Sub(w.expected))
}
