package console

import (
	"context"
	"slices"
	"sync"
	"time"

	"dfs/admin"
	"dfs/internal/base/stats"
)

const (
	sampleInterval = 10 * time.Second
	pointsMax      = int(time.Hour / sampleInterval)
	thinWait       = time.Second // how long a silent node may delay a sample
)

// point describes the interval that ends at Time. A nil figure is unknown, and leaves a gap in its chart.
type point struct {
	Time      int64    `json:"time"`                // Unix milliseconds
	Committed *float64 `json:"committed,omitempty"` // bytes per second that the leader has applied
	Read      *float64 `json:"read,omitempty"`      // bytes per second that clients have read
	Written   *float64 `json:"written,omitempty"`   // likewise, to the store or the pool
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
	mu      sync.Mutex
	points  []point
	status  reading[*admin.Status] // the previous sample
	clients reading[clientCounters]
}

func (h *history) add(now time.Time, status reading[*admin.Status], clients reading[clientCounters]) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := point{Time: now.UnixMilli()}
	if seconds, ok := interval(h.status, status); ok {
		p.setLeader(h.status.value, status.value, seconds)
	}
	if seconds, ok := interval(h.clients, clients); ok {
		p.setClients(h.clients.value, clients.value, seconds)
	}
	h.status, h.clients = status, clients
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
	p.Committed = new(float64(b.BytesSinceRestart-a.BytesSinceRestart) / seconds)
	if a.Stats != nil && b.Stats != nil {
		p.Commit = latencyOf(b.Stats.Commit.Sub(a.Stats.Commit))
	}
}

// setClients sums over the clients that have reported counters in both samples.
func (p *point) setClients(before, after clientCounters, seconds float64) {
	var read, written float64
	var operations stats.Snapshot
	for id, b := range after {
		a := before[id]
		if a == nil || b == nil {
			continue
		}
		if restarted := b.ReadBytes < a.ReadBytes || b.WrittenBytes < a.WrittenBytes; restarted {
			continue
		}
		read += float64(b.ReadBytes-a.ReadBytes) / seconds
		written += float64(b.WrittenBytes-a.WrittenBytes) / seconds
		operations = operations.Add(b.Latency.Sub(a.Latency))
		p.Read, p.Written = &read, &written
	}
	p.Operation = latencyOf(operations)
}

// clientCounters has the counters of mounts and thin clients, or nil for one that reports none. Unlike the leader's
// counters, they include the data of the pool.
type clientCounters map[clientID]*admin.SessionCounters

type clientID struct {
	id   uint64
	thin bool
}

func countersOf(ctx context.Context, cluster Cluster) (clientCounters, error) {
	sessions, err := cluster.Sessions(ctx)
	if err != nil {
		return nil, err
	}
	counters := clientCounters{}
	for _, s := range sessions {
		if s.Usage != nil {
			counters[clientID{id: s.ID}] = s.Usage.Counters
		}
	}
	ctx, cancel := context.WithTimeout(ctx, thinWait)
	defer cancel()
	for _, c := range cluster.ThinClients(ctx) {
		counters[clientID{id: c.ID, thin: true}] = c.Usage.Counters
	}
	return counters, nil
}
