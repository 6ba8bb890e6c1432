package snapshots

import (
	"time"

	"dfs/blockstore"
)

const (
	// clockWait bounds the wait for a clock that seems to be behind. A snapshot with a wrong date is better than none,
	// and the newest snapshot may be the one with the wrong date.
	clockWait = 15 * time.Minute
	// yearMin is the first year in which a clock counts as set.
	yearMin = 2000
)

// awaitsClock reports whether the schedule should wait, because now is unset or precedes the newest snapshot. A
// machine without a hardware clock boots in the past, and may lead before NTP has corrected that.
func (m *Manager) awaitsClock(now time.Time) bool {
	var list []blockstore.Snapshot
	m.replica.View(func(s *blockstore.State, _ uint64) { list = s.Snapshots() })
	if now.UTC().Year() >= yearMin && (len(list) == 0 || !now.Before(list[len(list)-1].Time)) {
		m.behindSince = time.Time{}
		return false
	}
	if m.behindSince.IsZero() {
		m.behindSince = time.Now()
		m.log.Warn("the snapshot schedule waits for this node's clock, which seems to be behind; see timedatectl",
			"clock", now, "at_most", clockWait)
	}
	return time.Since(m.behindSince) < clockWait
}
