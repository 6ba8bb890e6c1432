package snapshots

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/node/catalog"
)

// keepMax bounds the snapshots that a schedule keeps. It leaves room in the table for manual snapshots and backups.
const keepMax = 200

// period is the distance between the snapshots of one series. Periods begin on the hour, at midnight and on Monday, in
// UTC.
type period string

const (
	hourly period = "hourly"
	daily  period = "daily"
	weekly period = "weekly"
)

var periods = [...]period{hourly, daily, weekly}

// prefix begins the name of each snapshot of the series.
func (p period) prefix() string { return "auto-" + string(p) + "-" }

// nameAt returns the name of the snapshot that is due at t. Every leader arrives at the same name.
func (p period) nameAt(t time.Time) string {
	t = t.UTC()
	switch p {
	case hourly:
		return p.prefix() + t.Format("2006-01-02T15")
	case daily:
		return p.prefix() + t.Format(time.DateOnly)
	}
	year, week := t.ISOWeek()
	return fmt.Sprintf("%s%04d-W%02d", p.prefix(), year, week)
}

// checkManualName refuses a name that retention would take for its own.
func checkManualName(name string) error {
	for _, p := range periods {
		if strings.HasPrefix(name, p.prefix()) {
			return errors.New(errors.KindInvalid, "names that begin with %q are reserved for the schedule: choose another name",
				p.prefix())
		}
	}
	return nil
}

// schedule is the number of snapshots to keep for each period. 0 turns a period off.
type schedule map[period]int64

func (s schedule) validate() error {
	var total int64
	for _, p := range periods {
		if s[p] < 0 || s[p] > keepMax {
			return errors.New(errors.KindInvalid, "cannot keep %d %s snapshots: give a number from 0 to %d", s[p], p, keepMax)
		}
		total += s[p]
	}
	if total > keepMax {
		return errors.New(errors.KindInvalid, "the schedule would keep %d snapshots in all; the limit is %d", total, keepMax)
	}
	return nil
}

// history is what the scheduler remembers of its runs.
type history struct {
	// Taken is the name of each period's last snapshot. It keeps a snapshot that a user has removed from coming back.
	Taken map[period]string `json:"taken"`
	// Postponed has the deadline of each period whose snapshot waits for data to leave the store.
	Postponed map[period]time.Time `json:"postponed,omitempty"`
	// Error says why the last run failed, and FailingSince is the time of the first failure in a row.
	Error        string    `json:"error,omitempty"`
	FailingSince time.Time `json:"failing_since,omitzero"`
}

const scheduleRemedy = "to replace it, set the schedule again with dfs snapshot schedule"

var (
	scheduleKind = catalog.Kind[schedule]{
		Prefix: "snapshot/schedule", Magic: "dfs-snapshot-schedule", Format: 1, Remedy: scheduleRemedy}
	historyKind = catalog.Kind[history]{
		Prefix: "snapshot/history", Magic: "dfs-snapshot-history", Format: 1, Remedy: scheduleRemedy}
)

// loadSchedule returns the schedule and its history. One that is absent or unreadable is zero.
func (m *Manager) loadSchedule() (_ schedule, _ history, unreadable error) {
	s, h := scheduleKind.Get(m.replica, ""), historyKind.Get(m.replica, "")
	return s.Value, h.Value, cmp.Or(s.Err, h.Err)
}

// setSchedule replaces the schedule, and has RunSchedule apply it at once.
func (m *Manager) setSchedule(ctx context.Context, s schedule) error {
	if err := s.validate(); err != nil {
		return err
	}
	if _, err := m.list(ctx); err != nil { // the catalog may be active while snapshots are not
		return err
	}
	discard := historyKind.DiscardOps(m.replica, "")
	if err := scheduleKind.Put(ctx, m.replica, "", s, blockstore.AnyVersion, discard...); err != nil {
		return err
	}
	chans.Wake(m.rescheduled)
	return nil
}
