package backupjob

import (
	"fmt"
	"time"
)

// expiryHorizon bounds the forecast of Expiry.
const expiryHorizon = 100 * 366 * day

// MinAge is how much older than the newest backup another must be before it expires. The rules for periods keep only
// the last backup of each, so a second run on one day would remove the first. --keep N alone keeps exactly N.
func (r Retention) MinAge() time.Duration {
	if r == (Retention{Last: r.Last}) {
		return 0
	}
	return day
}

// Expiry forecasts the run after which Keep no longer holds the backup that was taken at a time. It assumes that the
// following run is at next, and that all runs succeed. expires is false if the backup stays for over 100 years.
//
// A rule holds only the last backup of a period. So under --keep-monthly 12 alone, a backup of March 3 expires with
// that of March 4, and the one of February 28 stays much longer.
func (s Settings) Expiry(taken, next time.Time) (at time.Time, expires bool) {
	if s.Keep == (Retention{}) || time.Duration(s.Keep.Last) > expiryHorizon/s.Every() {
		return time.Time{}, false
	}
	at = next.Add(time.Duration(max(s.Keep.Last-1, 0)) * s.Every())
	for at.Before(taken.Add(s.Keep.MinAge())) {
		at = at.Add(s.Every())
	}
	for _, rule := range []struct {
		count  int
		period func(time.Time) string
	}{
		{s.Keep.Daily, func(t time.Time) string { return t.Format(time.DateOnly) }},
		{s.Keep.Weekly, func(t time.Time) string { return fmt.Sprint(t.ISOWeek()) }},
		{s.Keep.Monthly, func(t time.Time) string { return t.Format("2006-01") }},
		{s.Keep.Yearly, func(t time.Time) string { return t.Format("2006") }},
	} {
		if rule.period(next) == rule.period(taken.In(next.Location())) {
			continue
		}
		run := next
		for periods := 1; periods < rule.count; {
			before := rule.period(run)
			run = run.Add(max(s.Every(), day)) // a shorter schedule has a run on each day
			if run.Sub(next) > expiryHorizon {
				return time.Time{}, false
			}
			if rule.period(run) != before {
				periods++
			}
		}
		if run.After(at) {
			at = run
		}
	}
	return at, true
}
