// Package activity records what the kernel asks of one mount: counters that are always kept, and an access log that
// costs one atomic load while nobody reads it. Package fuse records, and package router shows both as files.
package activity

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"dfs/internal/base/stats"
)

// UnsavedAttribute is an extended attribute with an away.Unsaved in JSON. It has the paths of all users' files, so only
// root and the mount's user can read it.
const UnsavedAttribute = "system.dfs.unsaved"

// EndAttribute is an extended attribute whose reading ends the mount. The call fails when the mount's process exits. Only
// root and the mount's user can read it.
const EndAttribute = "system.dfs.end"

// Monitor is the record of one mount. It is safe for concurrent use.
type Monitor struct {
	// Log is the access log.
	Log Log
	// LogNode is the kernel's node id of the file that shows Log. Requests for that node are not recorded.
	LogNode uint64
	// DirtyBytes returns the amount of data that is not durable yet. It may be nil.
	DirtyBytes func() uint64
	// Unsaved returns the value of UnsavedAttribute. It may be nil.
	Unsaved func() ([]byte, error)
	// End is called for EndAttribute, and Stuck when the mount has aborted its own connection. Both may be nil.
	End, Stuck func()
	// WriteBackMappings makes the kernel send the pages that shared mappings have changed. It may be nil.
	WriteBackMappings func(ctx context.Context) error
	// SyncOrSave serves sync(2), syncfs(2) and umount(2), unless it is nil. seesError reports whether the caller will
	// learn of an error.
	SyncOrSave func(ctx context.Context, seesError func() bool) error

	started       time.Time
	read, written atomic.Uint64
	operations    [len(names)]counters
}

type counters struct {
	errors  atomic.Uint64
	latency stats.Histogram
}

// NewMonitor returns an empty Monitor. Set its fields before the first request.
func NewMonitor() *Monitor { return &Monitor{started: time.Now()} }

// Uptime returns the age of the Monitor. It reads one clock, and time.Now reads two.
func (m *Monitor) Uptime() time.Duration { return time.Since(m.started) }

// Count records a finished operation.
func (m *Monitor) Count(op Op, took time.Duration, failed bool) {
	c := &m.operations[op]
	c.latency.Observe(took)
	if failed {
		c.errors.Add(1)
	}
}

// CountRead records bytes that the kernel has read.
func (m *Monitor) CountRead(n int) { m.read.Add(uint64(n)) }

// CountWritten records bytes that the kernel has written.
func (m *Monitor) CountWritten(n int) { m.written.Add(uint64(n)) }

// Stats are cumulative since the start of the mount. Calls that the kernel serves from its caches are not included.
type Stats struct {
	Uptime       time.Duration
	ReadBytes    uint64
	WrittenBytes uint64
	DirtyBytes   uint64           // at this moment
	Operations   []OperationStats // those that have occurred, ordered by name
}

// OperationStats are the figures of one kind of operation.
type OperationStats struct {
	Name    string
	Errors  uint64
	Latency stats.Snapshot // its Count is the number of operations
}

// Stats returns the figures so far.
func (m *Monitor) Stats() Stats {
	s := m.Counters()
	if m.DirtyBytes != nil {
		s.DirtyBytes = m.DirtyBytes()
	}
	return s
}

// Counters is Stats without DirtyBytes. It takes no lock.
func (m *Monitor) Counters() Stats {
	s := Stats{Uptime: m.Uptime(), ReadBytes: m.read.Load(), WrittenBytes: m.written.Load()}
	for op := range m.operations {
		c := &m.operations[op]
		failed := c.errors.Load() // first, so that it never exceeds the count
		if latency := c.latency.Snapshot(); latency.Count() > 0 {
			s.Operations = append(s.Operations, OperationStats{Name: names[op], Errors: failed, Latency: latency})
		}
	}
	return s
}

// Latency sums the operations. It leaves out blocking lock requests, whose duration is up to another program.
func (s Stats) Latency() (sum stats.Snapshot) {
	for _, op := range s.Operations {
		if op.Name != SetLockWait.String() {
			sum = sum.Add(op.Latency)
		}
	}
	return sum
}

// Text returns the figures as lines of a name and a number.
func (s Stats) Text() []byte {
	text := fmt.Appendf(nil, "uptime_seconds %.3f\nread_bytes %d\nwritten_bytes %d\ndirty_bytes %d\n",
		s.Uptime.Seconds(), s.ReadBytes, s.WrittenBytes, s.DirtyBytes)
	for _, op := range s.Operations {
		text = fmt.Appendf(text, "%[1]s_total %[2]d\n%[1]s_errors %[3]d\n%[1]s_seconds %.6[4]f\n",
			op.Name, op.Latency.Count(), op.Errors, op.Latency.Sum.Seconds())
		text = fmt.Appendf(text, "%[1]s_p50_seconds %.6[2]f\n%[1]s_p99_seconds %.6[3]f\n",
			op.Name, op.Latency.Quantile(0.5).Seconds(), op.Latency.Quantile(0.99).Seconds())
	}
	return text
}
