package standby

import (
	"slices"
	"time"

	"dfs/blockstore/newest"
)

const (
	// lateAfter is the delay of all standbys from which the disks get a minimum. The rest of silenceMax lets a disk spin up,
	// so that the minimum precedes the first acknowledgement without a standby.
	lateAfter = silenceMax - 10*time.Second
	// minimumPause lies between two raises of a disk's minimum, because each costs a sync.
	minimumPause = 5 * time.Second
)

// diskMinimum is what is known of a disk's minimum.
type diskMinimum struct {
	stored           newest.Minimum
	written, retryAt time.Time
	isBusy           bool
}

// wantedMinimum returns the minimum for a disk that has the given one.
//
// While all standbys are late, it demands the store's next record, which may be acknowledged at any moment. If a standby
// catches up before there is such a record, the demand is taken back. An old store writes none, because its later
// timeline would outdate a newer standby.
func (pl *planner) wantedMinimum(s *situation, stored newest.Minimum) newest.Minimum {
	next := s.nextRecord()
	isInTime := func(sb *standby) bool { return !s.isLate(sb) }
	hasAll := func(sb *standby) bool { return s.hasCaughtUp(sb) && !s.isLate(sb) }
	switch {
	case pl.current == nil || !s.isLone || s.isOld || pl.find(s.provesOld) != nil:
	case stored == next && pl.find(hasAll) != nil:
		return newest.Minimum{Timeline: s.timeline, Record: s.store.Record}
	case stored.Compare(next) < 0 && !slices.ContainsFunc(pl.known(), isInTime):
		return next
	}
	return stored
}

// isLate reports whether changes may soon be acknowledged that a standby will not have.
func (s *situation) isLate(sb *standby) bool {
	p := sb.progress
	lacksOldChange := !p.Lacks.IsZero() && s.now.Sub(p.Lacks) >= lateAfter
	return sb.state == draft || sb.isObsolete() || s.now.Sub(p.Moved) >= lateAfter || lacksOldChange
}

// tendMinimums writes nothing new to the late standby's own disk, which may hang. It needs mu.
func (m *Manager) tendMinimums(s *situation) {
	for _, d := range m.open {
		minimum := m.wantedMinimum(s, d.minimum.stored)
		order := minimum.Compare(d.minimum.stored)
		isRaiseDue := order > 0 && d.DiskID != m.current.DiskID && s.now.Sub(d.minimum.written) >= minimumPause
		if (isRaiseDue || order < 0) && d.isScanned && !d.minimum.isBusy && s.now.After(d.minimum.retryAt) {
			d.minimum.isBusy = true
			m.wg.Go(func() { m.writeMinimum(d, minimum) })
		}
	}
}

func (m *Manager) writeMinimum(d *openDisk, minimum newest.Minimum) {
	dir, err := d.DataDir(d.life)
	if err == nil {
		err = minimum.Write(dir)
	}
	if err != nil && d.life.Err() == nil {
		m.opt.Log.Warn("cannot record on a disk how far the standby must reach", "path", d.Path, "error", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		d.minimum = diskMinimum{stored: d.minimum.stored, retryAt: time.Now().Add(patienceMax)}
	} else {
		d.minimum = diskMinimum{stored: minimum, written: time.Now()}
	}
}

// hasOpenMinimum reports whether dfs node adopt might refuse even a standby that has all records.
func (pl *planner) hasOpenMinimum(s *situation) bool {
	for _, d := range pl.open {
		if d.minimum.isBusy || d.minimum.stored == s.nextRecord() {
			return true
		}
	}
	return false
}

func (s *situation) nextRecord() newest.Minimum {
	return newest.Minimum{Timeline: s.timeline, Record: s.store.Record + 1}
}
