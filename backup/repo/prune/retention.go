package prune

import (
	"fmt"
	"slices"
	"time"

	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
)

// Retention says which backups stay. Each rule keeps the last backup of so many periods. Only periods with a backup
// count, and the present time plays no part. So an outage or a jump of the clock removes nothing.
type Retention backupjob.Retention

// Validate refuses a retention that keeps nothing.
func (r Retention) Validate() error {
	if r == (Retention{}) || min(r.Last, r.Daily, r.Weekly, r.Monthly, r.Yearly) < 0 {
		return errors.New(errors.KindInvalid,
			"--keep must be 1 or more, or else one of --keep-daily, -weekly, -monthly and -yearly; none may be negative")
	}
	return nil
}

// split takes and returns roots in ascending order. Periods are in local time.
func (r Retention) split(roots []format.Name) (kept, expired []format.Name) {
	keep := map[format.Name]bool{}
	apply := func(count int, period func(format.Name) string) {
		seen := map[string]bool{}
		for _, n := range slices.Backward(roots) {
			if p := period(n); !seen[p] && len(seen) < count {
				seen[p], keep[n] = true, true
			}
		}
	}
	apply(r.Last, format.Name.String)
	apply(r.Daily, func(n format.Name) string { return n.Time().Format(time.DateOnly) })
	apply(r.Weekly, func(n format.Name) string { return fmt.Sprint(n.Time().ISOWeek()) })
	apply(r.Monthly, func(n format.Name) string { return n.Time().Format("2006-01") })
	apply(r.Yearly, func(n format.Name) string { return n.Time().Format("2006") })
	for _, n := range roots {
		age := roots[len(roots)-1].Time().Sub(n.Time()).Abs() // the clock may have gone back
		if keep[n] || age < backupjob.Retention(r).MinAge() {
			kept = append(kept, n)
		} else {
			expired = append(expired, n)
		}
	}
	return kept, expired
}
