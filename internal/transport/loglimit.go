package transport

import (
	"sync"
	"time"
)

const (
	logBurst  = 10
	logWindow = time.Minute
)

// LogLimit keeps peers from filling the log: it allows logBurst lines in each logWindow. The zero value is ready.
type LogLimit struct {
	mu      sync.Mutex
	since   time.Time
	lines   int
	skipped int
}

// Allow reports whether a line may be logged now, and how many were skipped since the last one.
func (l *LogLimit) Allow() (skipped int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) > logWindow {
		l.since, l.lines = time.Now(), 0
	}
	if l.lines == logBurst {
		l.skipped++
		return 0, false
	}
	l.lines++
	skipped, l.skipped = l.skipped, 0
	return skipped, true
}
