package raftlog

import (
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/base/stats"
)

// syncLimit is for one durable append. A healthy spinning disk stays well within it.
var syncLimit = stats.Limit{Latency: 50 * time.Millisecond, BytesPerSecond: 10e6}

// SyncMeter times the durable appends to the log.
type SyncMeter struct {
	Latency stats.Histogram
	Streak  stats.Streak
}

func (m *SyncMeter) observe(logs []*raft.Log, begun time.Time) {
	took, bytes := time.Since(begun), 0
	for _, l := range logs {
		bytes += len(l.Data)
	}
	m.Latency.Observe(took)
	m.Streak.Observe(syncLimit, took, bytes)
}
