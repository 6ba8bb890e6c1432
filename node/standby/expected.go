package standby

import (
	"math"
	"time"

	"dfs/blockstore/standbyfeed"
	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
)

// silenceMax is how long acknowledgements wait for a standby that makes no progress. A disk spins up in less.
const silenceMax = report.StandbySilenceSeconds * time.Second

// expected keeps each standby's last entry too, by which the standby is judged at its next start.
func (pl *planner) expected(s *situation) standbyfeed.Expected {
	e := standbyfeed.Expected{LogFrom: math.MaxUint64}
	for _, sb := range pl.known() {
		if !sb.isObsolete() {
			e.LogFrom = min(e.LogFrom, sb.progress.Synced)
			e.MayRepair = e.MayRepair || sb.state != draft && !s.hasStopped(sb)
		}
	}
	if pl.isDue(s) {
		e.DueUntil = pl.current.progress.Moved.Add(silenceMax)
	}
	return e
}

// isDue reports whether acknowledgements should wait for the current standby. They do before its first reply, and while
// it outlasts the arrival of a second voter, who may still lack the changes.
func (pl *planner) isDue(s *situation) bool {
	c := pl.current
	if c == nil || c.isObsolete() || s.choice.Off || s.hasFastCommits() {
		return false
	}
	hasOtherVoters := s.hasPool && !s.isLone
	return !hasOtherVoters || c.state == following
}

func (s *situation) hasFastCommits() bool { return s.choice.FastCommits || s.isMirrored }

// EraseLimit returns what the leader tells the pool's disks, or nil. The caller must have read the table before.
func (m *Manager) EraseLimit() *poolpb.EraseLimit {
	s := m.observeStore()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.eraseLimit(s)
}

// eraseLimit leaves out a stopped standby while another follows the log, because dfs node adopt takes the newest.
func (pl *planner) eraseLimit(s *situation) *poolpb.EraseLimit {
	if len(pl.known()) == 0 {
		return nil
	}
	limit := &poolpb.EraseLimit{Index: math.MaxUint64, ShortIndex: math.MaxUint64}
	for _, sb := range pl.known() {
		if !s.hasStopped(sb) {
			limit.ShortIndex = min(limit.ShortIndex, sb.progress.Covered)
		}
		if !s.hasStopped(sb) || !s.follows(pl.current) && !sb.isGone() {
			limit.Index = min(limit.Index, sb.progress.Covered)
		}
	}
	return limit
}
