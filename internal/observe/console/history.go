package console

import (
	"slices"
	"sync"
	"time"

	"dfs/admin"
	"dfs/internal/base/stats"
)

const (
	sampleInterval = 10 * time.Second
	pointsMax      = int(time.Hour / sampleInterval)
)

// point describes the interval that ends at Time. A nil figure is unknown, and leaves a gap in its chart.
type point struct {
	Time      int64    `json:"time"`                // Unix milliseconds
	Committed *float64 `json:"committed,omitempty"` // bytes per second that the leader has applied
	Read      *float64 `json:"read,omitempty"`      // bytes per second that programs have read from mounts
	Commit    *latency `json:"commit,omitempty"`
	Operation *latency `json:"operation,omitempty"`
}

// latency is in nanoseconds.
type latency struct {
	Median time.Duration `json:"median"`
	P99    time.Duration `json:"p99"`
}

func latencyOf(s stats.Snapshot) *latency {
	if s.Count() == 0 {
		return nil
	}
	return &latency{Median: s.Quantile(0.5), P99: s.Quantile(0.99)}
}

// history turns cumulative counters into the points of the last hour.
type history struct {
	mu       sync.Mutex
	points   []point
	status   reading[*admin.Status] // the previous sample
	sessions reading[[]admin.Session]
}

func (h *history) add(now time.Time, status reading[*admin.Status], sessions reading[[]admin.Session]) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := point{Time: now.UnixMilli()}
	if seconds, ok := interval(h.status, status); ok {
		p.setLeader(h.status.value, status.value, seconds)
	}
	if seconds, ok := interval(h.sessions, sessions); ok {
		p.setMounts(h.sessions.value, sessions.value, seconds)
	}
	h.status, h.sessions = status, sessions
	h.points = append(slices.Delete(h.points, 0, max(0, len(h.points)+1-pointsMax)), p)
}

func (h *history) list() []point {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.points)
}

// interval returns the seconds between two readings, if they are distinct.
func interval[T any](before, after reading[T]) (seconds float64, ok bool) {
	return after.at.Sub(before.at).Seconds(), !before.at.IsZero() && after.at.After(before.at)
}

// setLeader compares only reports of one term, because another leader or a restarted one has other counters.
func (p *point) setLeader(before, after *admin.Status, seconds float64) {
	a, b := before.Leader, after.Leader
	if a == nil || b == nil || a.Term != b.Term || b.BytesSinceRestart < a.BytesSinceRestart {
		return
	}
	rate := float64(b.BytesSinceRestart-a.BytesSinceRestart) / seconds
	p.Committed = &rate
	if a.Stats != nil && b.Stats != nil {
		p.Commit = latencyOf(b.Stats.Commit.Sub(a.Stats.Commit))
	}
}

// setMounts sums over the sessions that have reported counters in both samples.
func (p *point) setMounts(before, after []admin.Session, seconds float64) {
	earlier := make(map[uint64]*admin.SessionCounters, len(before))
	for _, s := range before {
		earlier[s.ID] = countersOf(s)
	}
	var rate float64
	var operations stats.Snapshot
	for _, s := range after {
		if a, b := earlier[s.ID], countersOf(s); a != nil && b != nil && b.ReadBytes >= a.ReadBytes {
			rate += float64(b.ReadBytes-a.ReadBytes) / seconds
			operations = operations.Add(b.Latency.Sub(a.Latency))
			p.Read = &rate
		}
	}
	p.Operation = latencyOf(operations)
}

func countersOf(s admin.Session) *admin.SessionCounters {
	if s.Usage == nil {
		return nil
	}
	return s.Usage.Counters
}
