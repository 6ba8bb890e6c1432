package snapshots

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/retry"
	"dfs/internal/space"
	"dfs/wal"
)

const (
	day = 24 * time.Hour
	// postponedRetry is the time between two looks at the backlog while a snapshot waits.
	postponedRetry = 15 * time.Second
	// periodMargin is how long before the end of its period a snapshot stops waiting.
	periodMargin = 10 * time.Minute
	// scanWait bounds the wait for the mover's first count, which a new leader lacks.
	scanWait, scanPoll = 30 * time.Second, 250 * time.Millisecond
)

// deadline returns the end of a wait that begins at now. An hourly snapshot soon expires, so it does not wait.
func (p period) deadline(now time.Time) time.Time {
	var length, patience time.Duration
	switch p {
	case daily:
		length, patience = day, 12*time.Hour
	case weekly:
		length, patience = 7*day, 2*day
	default:
		return now
	}
	latest := now.Truncate(length).Add(length - periodMargin) // the zero Time is a Monday
	return now.Add(min(patience, latest.Sub(now))).UTC()
}

// postpone reports whether a due snapshot should wait, and notes the deadline in h. A snapshot keeps its blocks in the
// store even after they have moved to the pool.
func (m *Manager) postpone(ctx context.Context, p period, now time.Time, h *history) bool {
	deadline, waits := h.Postponed[p]
	if fresh := p.deadline(now); !waits || fresh.Before(deadline) { // an earlier leader's clock may have been ahead
		deadline = fresh
	}
	if !now.Before(deadline) {
		return false
	}
	delay, known := m.worthDelaying()
	for end := time.Now().Add(scanWait); !known && time.Now().Before(end) && retry.Sleep(ctx, scanPoll) == nil; {
		delay, known = m.worthDelaying()
	}
	if !known {
		delay = waits
	}
	if !delay {
		return false
	}
	if !waits {
		m.log.Info("a scheduled snapshot waits for data to move to the pool", "period", p, "until", deadline)
	}
	h.Postponed[p] = deadline
	return true
}

// worthDelaying reports whether enough data is about to move to the pool. known is false before the mover has counted.
func (m *Manager) worthDelaying() (delay, known bool) {
	var store space.Store
	var movable uint64
	m.replica.View(func(s *blockstore.State, _ uint64) {
		store.Capacity = s.Capacity()
		if s.Require(blockstore.FeaturePool) == nil {
			movable = s.Space().UsedBlocks - s.Held()
		}
	})
	if !store.WorthDelayingSnapshot(movable) {
		return false, true
	}
	backlog := m.pool.Backlog()
	return store.WorthDelayingSnapshot(backlog.Bytes / wal.BlockSize), backlog.Known
}

// waitsUntil returns the deadline of the shortest period that waits. It is zero if none does, or if the schedule fails.
func (h history) waitsUntil() time.Time {
	for _, p := range periods {
		if deadline, waits := h.Postponed[p]; waits && h.Error == "" {
			return deadline
		}
	}
	return time.Time{}
}
