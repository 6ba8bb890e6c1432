package watch

import (
	"slices"
	"time"

	"dfs/fs/restoring"
	"dfs/node/observe/notify"
	"dfs/node/snapshots"
	"dfs/wal"
)

const (
	// massPercent is a fifth, less the share of metadata.
	massPercent = 19
	// Less than a hundredth of the store's capacity is no mass, because on a nearly empty file system one file is a
	// fifth. These bound that floor, in blocks.
	massFloorMin, massFloorMax = 16 << 20 / wal.BlockSize, 4 << 30 / wal.BlockSize
	// freeingLag is how late a removed file may lose its blocks. A snapshot of that time has the blocks, but not the file.
	freeingLag = 5 * time.Minute
	// recentMarks are all kept. Of the older marks, one for each hour is.
	recentMarks = 60
)

// mark is a reading with its time.
type mark struct {
	snapshots.Drift
	at time.Time
}

// lossSince returns the blocks of s that were deleted or overwritten between two readings. It errs on the low side.
func (m mark) lossSince(earlier mark, s snapshots.Dropped) int64 {
	var before snapshots.Dropped
	if i := slices.IndexFunc(earlier.Snapshots, func(e snapshots.Dropped) bool { return e.View == s.View }); i >= 0 {
		before = earlier.Snapshots[i]
	}
	moved := max(0, m.LivePool-earlier.LivePool)                         // a file that moves to the pool leaves its blocks to the snapshots too
	inPool := min(s.Pool-before.Pool, m.DroppedPool-earlier.DroppedPool) // the rest was only counted late
	return max(0, s.Store-before.Store-moved) + max(0, inPool)
}

func (m mark) largestLossSince(earlier mark) (blocks int64) {
	for _, s := range m.Snapshots {
		blocks = max(blocks, m.lossSince(earlier, s))
	}
	return blocks
}

// massSince returns the least loss since an earlier reading that is worth a message.
func (m mark) massSince(earlier mark) int64 {
	live := max(m.LiveStore+m.LivePool, earlier.LiveStore+earlier.LivePool)
	return max(live*massPercent/100, min(m.StoreCapacity/100, massFloorMax), massFloorMin)
}

// snapshotsSince returns the snapshots that an earlier reading lacks.
func (m mark) snapshotsSince(earlier mark) []snapshots.Dropped {
	return slices.DeleteFunc(slices.Clone(m.Snapshots), func(s snapshots.Dropped) bool {
		return slices.ContainsFunc(earlier.Snapshots, func(e snapshots.Dropped) bool { return e.View >= s.View })
	})
}

// massDetector notices that a fifth of the files has been deleted or overwritten within a day. It compares each
// snapshot with itself at earlier readings. So what snapshots have gathered over weeks does not count, a file counts
// once however often it is rewritten, and a new leader reports nothing that happened before its term.
type massDetector struct {
	marks     []mark    // of the last day, oldest first
	previous  mark      // the last reading
	step      mark      // the last reading that was judged
	calmAt    time.Time // the end of the last step with few losses
	isMuted   bool      // the losses have been reported, or are a rollback's; a calm step ends that
	isDoubted bool      // the last step saw a mass, which the next must confirm
}

// observe takes a reading, and judges it if the last step is at least stepTime ago.
func (d *massDetector) observe(m mark, stepTime time.Duration) *notify.MassChange {
	if d.previous.at.IsZero() {
		*d = massDetector{marks: []mark{m}, previous: m, step: m, calmAt: m.at}
	}
	added := m.snapshotsSince(d.previous)
	if len(added) > 0 {
		d.marks = append(d.marks, d.previous) // so that what the pool gained before a snapshot does not count as moved
	}
	d.previous = m
	isUndo := func(s snapshots.Dropped) bool { return restoring.UndoName.MatchString(s.Name) }
	if m.IsRestoring || slices.ContainsFunc(added, isUndo) {
		d.isMuted = true
		d.step = m
	}
	if m.at.Sub(d.step.at) < stepTime {
		return nil
	}
	return d.judge(m)
}

func (d *massDetector) judge(m mark) (found *notify.MassChange) {
	share := float64(m.at.Sub(d.step.at)) / float64(day)
	isCalm := float64(m.largestLossSince(d.step)) < float64(m.massSince(d.step))*share
	d.step = m
	if d.isMuted {
		d.marks = nil
		d.isMuted = !isCalm
	}
	d.addMark(m)
	found = d.find(m)
	if found == nil && isCalm {
		d.calmAt = m.at
	}
	if found == nil || !d.isDoubted { // the figures of one reading are not of one instant
		d.isDoubted = found != nil
		return nil
	}
	d.isMuted = true
	return found
}

func (d *massDetector) addMark(m mark) {
	d.marks = slices.DeleteFunc(d.marks, func(old mark) bool { return m.at.Sub(old.at) > day })
	isSameHour := func(a, b mark) bool { return a.at.Truncate(time.Hour).Equal(b.at.Truncate(time.Hour)) }
	older := max(0, len(d.marks)-recentMarks)
	d.marks = slices.Concat(slices.CompactFunc(d.marks[:older], isSameHour), d.marks[older:], []mark{m})
}

// find looks for a mass in the shortest time first, which has the fewest ordinary changes beside it.
func (d *massDetector) find(m mark) *notify.MassChange {
	for _, earlier := range slices.Backward(d.marks) {
		loss := m.largestLossSince(earlier)
		if loss < m.massSince(earlier) {
			continue
		}
		// Of the snapshots that have nearly all of the loss, take the newest from surely before it, or else the oldest.
		var chosen *snapshots.Dropped
		for _, s := range m.Snapshots {
			hasAll := m.lossSince(earlier, s) >= loss-loss/100
			isBefore := s.Time.Add(freeingLag).Before(d.calmAt) && !s.Time.After(earlier.at)
			if hasAll && (chosen == nil || isBefore) {
				chosen = &s
			}
		}
		return &notify.MassChange{Time: m.at.UTC(), Bytes: uint64(loss) * wal.BlockSize, Snapshot: chosen.Name,
			SnapshotTime: chosen.Time.UTC()}
	}
	return nil
}

// checkMassChange puts what the leader finds into the send logs, where it stays until it is delivered.
func (n *notifier) checkMassChange() {
	if !n.Replica.Leadership().Self {
		n.detector = massDetector{}
		return
	}
	stepTime := notify.DefaultAfter
	var receivers []*channel
	for _, c := range n.channels {
		if !c.settings.Heartbeat {
			receivers = append(receivers, c)
			stepTime = min(stepTime, c.settings.After)
		}
	}
	if time.Since(n.detector.previous.at) < min(stepTime/4, readEveryMax) {
		return
	}
	found := n.detector.observe(mark{n.Drift(), time.Now()}, stepTime)
	if found == nil {
		return
	}
	found.Address = n.PlainAddress
	n.Log.Warn("many files were deleted or overwritten", "bytes", found.Bytes, "snapshot", found.Snapshot)
	for _, c := range receivers {
		c.shared.MassChange = found
		c.shared.Revision++
	}
	if len(receivers) == 0 {
		n.shareMassChange(found)
	}
}
