package standby

import (
	"math"
	"time"

	"dfs/internal/pool/report"
	"dfs/internal/vocab/standbyfeed"
)

// silenceMax is how long acknowledgements wait for a standby that makes no progress. A disk spins up in less.
const silenceMax = report.StandbySilenceSeconds * time.Second

// expected keeps each standby's last entry too, by which the standby is judged at its next start.
func (f *fleet) expected(s *situation) standbyfeed.Expected {
	e := standbyfeed.Expected{LogFrom: math.MaxUint64}
	for _, sb := range f.known() {
		if !sb.isObsolete() {
			e.LogFrom = min(e.LogFrom, sb.progress.Synced)
			e.MayRepair = e.MayRepair || !sb.isDraft && !s.hasStopped(sb)
		}
	}
	if f.isDue(s) {
		e.DueUntil = f.current.progress.Moved.Add(silenceMax)
	}
	return e
}

// isDue reports whether acknowledgements should wait for the current standby. They do before its first reply, and while
// it outlasts the arrival of a second voter, who may still lack the changes.
func (f *fleet) isDue(s *situation) bool {
	c := f.current
	if c == nil || c.isObsolete() || s.choice.Off || s.hasFastCommits() {
		return false
	}
	hasOtherVoters := s.hasPool && !s.isLone
	return !hasOtherVoters || c.fate == follows
}

func (s *situation) hasFastCommits() bool { return s.choice.FastCommits || s.isMirrored }
