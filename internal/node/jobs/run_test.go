package jobs

import (
	"testing"
	"time"

	"dfs/internal/client/backupjob"
)

var nightly = backupjob.Settings{Name: "nightly", Target: "/backup", EverySeconds: 24 * 3600, At: "03:00"}

func TestRetryDoesNotReplaceTheNextBackup(t *testing.T) {
	night := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	next := night.AddDate(0, 0, 1)
	j := backupjob.Job{Settings: nightly, Due: night, Attempted: night.Add(time.Minute)}
	Outcome{Added: true}.apply(&j, night, true)
	j.Attempted = next.Add(time.Minute)
	Outcome{Verified: true, Whole: true}.apply(&j, next.Add(-time.Minute), false)
	if !j.LastGood.Equal(night) || !j.Due.Equal(next) {
		t.Errorf("the last good backup is of %v, and the next is due at %v", j.LastGood, j.Due)
	}
}

func TestNewSettingsVerifyNothing(t *testing.T) {
	now := time.Now()
	unverified := backupjob.Job{Settings: nightly, LastGood: now, Due: now.Add(time.Hour)}
	unverified.ReadBack = backupjob.ReadBackNone
	j, _, err := New(Options{}).successor([]backupjob.Job{unverified}, nightly)
	if err != nil || j.State(now) != "waiting" {
		t.Errorf("the state is %s: %v", j.State(now), err)
	}
}
