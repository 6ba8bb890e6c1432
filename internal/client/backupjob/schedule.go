package backupjob

import "time"

const (
	day      = 24 * time.Hour
	everyMax = 366 * day
	atLayout = "15:04"

	// The pause after a setback grows by retryStep, up to retryStepsMax steps.
	retryStep     = 5 * time.Minute
	retryStepsMax = 12
)

// Every is the time between two backups.
func (s Settings) Every() time.Duration { return time.Duration(s.EverySeconds) * time.Second }

// timeOn returns At on a day relative to that of t, in the zone of t.
func (s Settings) timeOn(t time.Time, days int) time.Time {
	at, _ := time.Parse(atLayout, s.At) // Validate has checked it
	t = time.Date(t.Year(), t.Month(), t.Day()+days, at.Hour(), at.Minute(), 0, 0, t.Location())
	if t.Hour() == 23 && at.Hour() == 0 { // summer time has skipped midnight, and t is on the day before
		return t.Add(time.Hour)
	}
	return t
}

// FirstDue returns when a job that is added now runs first.
func (s Settings) FirstDue(now time.Time) time.Time {
	if s.At == "" {
		return now
	} else if today := s.timeOn(now, 0); today.After(now) {
		return today
	}
	return s.timeOn(now, 1)
}

// NextDue returns the first scheduled time after now. A late or an extra run does not shift the schedule.
func (j Job) NextDue(now time.Time) time.Time {
	due := j.Due.In(now.Location())
	if j.clockWentBack(now) || now.Sub(due) > everyMax {
		due = j.FirstDue(now)
	}
	for !due.After(now) {
		if j.At == "" {
			due = due.Add(now.Sub(due).Truncate(j.Every()) + j.Every())
		} else {
			due = j.timeOn(due, int(j.Every()/day))
		}
	}
	return due
}

// clockWentBack allows for the hour that the end of summer time adds.
func (j Job) clockWentBack(now time.Time) bool { return j.Due.Sub(now) > j.Every()+2*time.Hour }

// ShouldRun reports whether the job's node, which is not running the job, should start it.
func (j Job) ShouldRun(now time.Time) bool {
	if j.Setbacks > 0 {
		return now.Sub(j.Attempted).Abs() >= min(j.Every(), time.Duration(min(j.Setbacks, retryStepsMax))*retryStep)
	}
	return !now.Before(j.Due) || j.clockWentBack(now)
}

// HasCurrentBackup reports whether the last run has stored a backup before it failed, and no later one is due yet.
func (j Job) HasCurrentBackup(now time.Time) bool {
	began := j.Unsettled.Began.In(now.Location())
	return !began.IsZero() && !now.Before(began) && now.Before(j.NextDue(began))
}

// Overdue reports whether a backup is late enough for a warning. A run in progress gets a day.
func (j Job) Overdue(now time.Time) bool {
	if j.Running && now.Sub(j.Attempted) < day && j.Setbacks == 1 {
		return false
	}
	return now.Sub(j.Due) > min(max(j.Every(), time.Minute), time.Hour)
}

// State sums the job up in a word.
func (j Job) State(now time.Time) string {
	switch {
	case j.Running && !j.Overdue(now):
		return "running"
	case j.Error != "":
		return "failed"
	case j.Damage != "":
		return "damaged"
	case j.Overdue(now):
		return "overdue"
	case j.LastGood.IsZero():
		return "waiting"
	case j.ReadBack == ReadBackNone:
		return "unverified"
	}
	return "ok"
}

// Quality returns the adjective for the backup that LastGood dates.
func Quality(j Job) string {
	if j.ReadBack == ReadBackNone {
		return "unverified"
	}
	return "good"
}
