package snapshots

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
)

const (
	// runEvery is the time between two looks at the schedule, and so between two attempts after a failure.
	runEvery = time.Minute
	// leaderRetry is the time until the next attempt if the node has only just begun to lead, or is losing the lead.
	leaderRetry = time.Second
)

// RunSchedule carries out the schedule until ctx ends. It is work for leading.Run.
func (m *Manager) RunSchedule(ctx context.Context) {
	for {
		err := m.applySchedule(ctx)
		if err != nil && !lostLead(err) && ctx.Err() == nil {
			m.log.Error("cannot run the snapshot schedule", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-m.rescheduled:
		case <-time.After(m.pauseAfter(err)):
		}
	}
}

// pauseAfter returns the time until the next look at the schedule, given the outcome of the last one.
func (m *Manager) pauseAfter(err error) time.Duration {
	if lostLead(err) {
		return leaderRetry
	}
	every := runEvery
	if runs := historyKind.Get(m.replica, "").Value; !runs.waitsUntil().IsZero() {
		every = postponedRetry
	}
	return time.Until(time.Now().Truncate(every).Add(every))
}

// lostLead reports whether err comes from a change of leader. The next leader then repeats the run.
func lostLead(err error) bool {
	return errors.Is(err, errors.KindNotLeader) || errors.Is(err, errors.KindUnavailable)
}

// applySchedule takes the snapshots that are due, removes those beyond the retention, and records the outcome. It
// returns only the errors that it cannot record. Periods that the cluster was down for are skipped.
func (m *Manager) applySchedule(ctx context.Context) error {
	keep, before, err := m.loadSchedule()
	if err != nil {
		return err
	}
	now, after := m.wallClock(), history{Taken: map[period]string{}, Postponed: map[period]time.Time{}}
	if keep[hourly]+keep[daily]+keep[weekly] > 0 && m.awaitsClock(now) {
		return nil
	}
	var failure error
	for _, p := range periods {
		if keep[p] <= 0 {
			continue
		}
		after.Taken[p] = before.Taken[p]
		if deadline, waits := before.Postponed[p]; waits && p.nameAt(now) != before.Taken[p] {
			after.Postponed[p] = deadline
		}
		if failure == nil { // one failed barrier is enough
			failure = m.takeIfDue(ctx, p, now, &after)
		}
		failure = cmp.Or(failure, m.prune(ctx, p, keep[p]))
	}
	if lostLead(failure) || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), failure)
	}
	if failure != nil {
		after.Error, after.FailingSince = failure.Error(), cmp.Or(before.FailingSince, now.UTC())
	}
	sameWaits := maps.EqualFunc(after.Postponed, before.Postponed, time.Time.Equal)
	if after.Error == before.Error && maps.Equal(after.Taken, before.Taken) && sameWaits {
		return nil
	}
	if failure != nil {
		m.log.Error("a scheduled snapshot failed; it is retried every minute", "error", failure)
	}
	return historyKind.Put(ctx, m.replica, "", after, blockstore.AnyVersion)
}

// takeIfDue takes or postpones the snapshot of the current period, and notes that in h.
func (m *Manager) takeIfDue(ctx context.Context, p period, now time.Time, h *history) error {
	name := p.nameAt(now)
	if name == h.Taken[p] || m.postpone(ctx, p, now, h) {
		return nil
	}
	_, err := m.create(ctx, name)
	if err != nil && !errors.Is(err, errors.KindExist) { // an earlier leader took it and could not record that
		return err
	}
	h.Taken[p] = name
	delete(h.Postponed, p)
	return nil
}

// prune removes all but the newest keep snapshots of a period. It goes by log order, not by time, so a wrong clock
// cannot make it remove more. An undo snapshot goes with the first weekly one that is newer, so it lasts at least a week.
func (m *Manager) prune(ctx context.Context, p period, keep int64) error {
	var all []blockstore.Snapshot
	m.replica.View(func(s *blockstore.State, _ uint64) { all = s.Snapshots() })
	series := slices.DeleteFunc(slices.Clone(all), func(s blockstore.Snapshot) bool { return !strings.HasPrefix(s.Name, p.prefix()) })
	if int64(len(series)) <= keep {
		return nil
	}
	lastExpired := series[int64(len(series))-keep-1].View
	for _, s := range all {
		belongs := strings.HasPrefix(s.Name, p.prefix()) || p == weekly && restoring.UndoName.MatchString(s.Name)
		if !belongs || s.View > lastExpired {
			continue
		}
		if err := m.remove(ctx, s.Name, s.View); err != nil {
			return err
		}
	}
	return nil
}
