package stats

import (
	"sync"
	"time"
)

const (
	// fastToEnd is the number of fast operations in a row that end a streak.
	fastToEnd = 3
	// telltaleBytes is the least size at which a fast operation counts. A smaller one is fast on a narrow link too.
	telltaleBytes = 4096
	// streakExpiry is how long a streak lasts after its last slow operation.
	streakExpiry = time.Minute
)

// Limit separates fast operations from slow ones.
type Limit struct {
	Latency        time.Duration // allowed for any operation
	BytesPerSecond int64         // allowed on top, for its bytes
}

// Exceeded reports whether an operation on that many bytes was slow.
func (l Limit) Exceeded(took time.Duration, bytes int) bool {
	return took > l.Latency+time.Duration(int64(bytes)*int64(time.Second)/l.BytesPerSecond)
}

// Streak sums up the current run of slow operations. A busy machine delays single operations, but a slow disk or link
// delays nearly all. So a streak shows a lasting fault within seconds, and ends as soon as the fault does.
// The zero value is ready for concurrent use.
type Streak struct {
	mu       sync.Mutex
	slow     Slow
	lastSlow time.Time
	fast     int // operations since lastSlow
}

// Slow is the sum of the slow operations in a streak. It is zero if there is no streak.
type Slow struct {
	Count int           `json:"count"`
	Time  time.Duration `json:"time_ns"`
	Bytes int64         `json:"bytes"`
}

// Mean returns the average duration of an operation.
func (s Slow) Mean() time.Duration { return s.Time / time.Duration(max(s.Count, 1)) }

// Observe counts one operation.
func (s *Streak) Observe(limit Limit, took time.Duration, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !limit.Exceeded(took, bytes) {
		if bytes >= telltaleBytes {
			s.fast = min(s.fast+1, fastToEnd)
		}
		return
	}
	before := s.current()
	s.slow = Slow{Count: before.Count + 1, Time: before.Time + took, Bytes: before.Bytes + int64(bytes)}
	s.lastSlow, s.fast = time.Now(), 0
}

// Slow returns the current streak.
func (s *Streak) Slow() Slow {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current()
}

func (s *Streak) current() Slow {
	if s.fast == fastToEnd || time.Since(s.lastSlow) > streakExpiry {
		return Slow{}
	}
	return s.slow
}
