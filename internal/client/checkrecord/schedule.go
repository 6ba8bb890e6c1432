package checkrecord

import (
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
)

const (
	// setbacksMax failed attempts take about two days. Attempts are counted, and not days, so that a cluster that was
	// off for a holiday raises no alarm.
	setbacksMax = 48
	// unfinishedMax bounds the quick retries of a check that takes its node down, as by a lack of memory.
	unfinishedMax = 5
)

// Schedule says when the checks run. It follows the rules of a backup job's schedule. The zero value is off.
type Schedule struct {
	EverySeconds int64  `json:"every_seconds"`
	At           string `json:"at,omitempty"` // such as 03:00, in the leader's time zone
}

// Weekly returns the schedule of a cluster whose owner has chosen none.
func Weekly() Schedule { return Schedule{EverySeconds: 7 * 24 * 60 * 60, At: "03:00"} }

// Off reports whether the owner has stopped the checks.
func (s Schedule) Off() bool { return s.EverySeconds == 0 }

// JobOf returns a backup job with the times of s.
func JobOf(s Schedule) backupjob.Job {
	return backupjob.Job{Name: "check", Target: "none", EverySeconds: s.EverySeconds, At: s.At}
}

// Validate returns an error of KindInvalid, or nil.
func (s Schedule) Validate() error {
	switch {
	case !s.Off():
		return JobOf(s).Validate()
	case s.At != "":
		return errors.New(errors.KindInvalid, "--at needs --every")
	}
	return nil
}

// Attempts is the scheduler's account of one check.
type Attempts struct {
	Due        time.Time `json:"due,omitzero"`         // only a result advances it
	Attempted  time.Time `json:"attempted,omitzero"`   // when an attempt last began or ended
	Setbacks   int       `json:"setbacks,omitempty"`   // consecutive attempts that failed or have not ended
	Unfinished int       `json:"unfinished,omitempty"` // consecutive attempts that have not ended
	Error      string    `json:"error,omitempty"`      // why the last attempt has no result
}

func (a Attempts) job(s Schedule) backupjob.Job {
	j := JobOf(s)
	j.Due = a.Due
	j.Attempted = a.Attempted
	j.Setbacks = a.Setbacks
	return j
}

// ShouldRun reports whether the leader, which is not running the check, should start it.
func (a Attempts) ShouldRun(s Schedule, now time.Time) bool {
	switch {
	case s.Off() || a.Due.IsZero():
		return false
	case a.Unfinished >= unfinishedMax:
		return now.Sub(a.Attempted).Abs() >= JobOf(s).Every()
	}
	return a.job(s).ShouldRun(now)
}

// NextDue returns the first time after now of a schedule that is not off.
func (a Attempts) NextDue(s Schedule, now time.Time) time.Time { return a.job(s).NextDue(now) }

// Stalled reports whether the check has gone without a result for long enough to warn.
func (a Attempts) Stalled() bool { return a.Setbacks >= setbacksMax || a.Unfinished >= unfinishedMax }
