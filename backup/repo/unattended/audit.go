package unattended

import (
	"sync"
	"time"

	"dfs/node/jobs"
)

// An audit is a run that reads every root and then prunes. Its downloads follow the size of the repository, about
// 150 MB for each TB. So most runs on a large repository only back up and verify, and delete no backup.
const (
	auditInterval = 15 * 24 * time.Hour
	// auditAlwaysBytes is the size of a repository below which each run is an audit.
	auditAlwaysBytes = 100 << 30
	// auditGrowthDivisor bounds the space that the wait for a prune costs, to a twentieth of the repository.
	auditGrowthDivisor = 20
	// scheduleSlack allows for a late start, and for the hour that the end of summer time adds.
	scheduleSlack = 2 * time.Hour
)

// audit describes the last audit of a repository.
type audit struct {
	job   string    // the id, which changes with the settings
	taken time.Time // of that run's backup
	size  uint64    // bytes that the repository held
	added uint64    // bytes that the job has written since
}

// isDue reports whether the run whose backup was taken at a time must be the next audit.
func (a audit) isDue(t jobs.Task, taken time.Time) bool {
	age := taken.Sub(a.taken)
	switch {
	case t.Requested, t.ID != a.job:
		return true
	case a.size < auditAlwaysBytes, a.added >= a.size/auditGrowthDivisor:
		return true
	case age < 0: // the clock went back
		return true
	}
	ageAtNextRun := age + t.Every()
	return ageAtNextRun > auditInterval+min(scheduleSlack, t.Every()/2)
}

// Audits remembers the last audit of each repository. A run takes that record, and puts it back only if it has nothing
// to report. So an audit follows every failure, warning and restart. The zero value is ready for concurrent use.
type Audits struct {
	mu   sync.Mutex
	last map[string]audit // by the repository's id
}

func (s *Audits) take(repository string) audit {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.last[repository]
	delete(s.last, repository)
	return a
}

func (s *Audits) put(repository string, a audit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.last = map[string]audit{}
	}
	s.last[repository] = a
}
