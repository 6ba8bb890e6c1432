package poolleader

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// An old store, such as that of a system disk that was rolled back, would hand out the slots of newer files again, and
// then have them erased. So the leader compares each disk's frontier with the table, before it accepts the disk's report.
// Until then the disk gets no grants, and its node changes nothing on it.

// recallWait is how long writers may take to end their grants before a mark. A node waits 3 s for the reply to a report.
const recallWait = time.Second

// newerDisk is a disk that is ahead of the table.
type newerDisk struct {
	id       slot.DiskID
	shows    slot.Timeline // the newest that the disk has seen
	compared slot.Timeline // the table's
}

// findNewerDisk returns nil unless the report proves the store old. It needs n.refusals.
func (r *reportSet) findNewerDisk(tab *table.Table, index uint64, n *nodeReport) (found *newerDisk) {
	now := tab.Frontier(index)
	for _, d := range n.Disks {
		id, limit := slot.DiskID(d.Id), now
		// A disk that reports late has followed nothing of this term, and the table may have overtaken it meanwhile.
		if !r.followers[id] && r.inherited.Timeline() == tab.Timeline {
			limit = r.inherited
		}
		shown := frontierFromWire(d.Frontier)
		if n.refusals[id] == nil && shown.IsAheadOf(limit) && (found == nil || shown.Timeline() > found.shows) {
			found = &newerDisk{id: id, shows: shown.Timeline(), compared: tab.Timeline}
		}
	}
	return found
}

// noteFollowers records the disks that the reply to a report may change.
func (r *reportSet) noteFollowers(n *nodeReport) {
	for _, d := range n.Disks {
		id := slot.DiskID(d.Id)
		if mayBeOpen := d.Frontier != nil; mayBeOpen && n.refusals[id] == nil {
			r.followers[id] = true
		}
	}
}

// markOld begins a timeline beyond that of a disk, so that no writer gets a slot that the disk may hold.
func (t *term) markOld(ctx context.Context, newer *newerDisk) error {
	// The disks are also ahead of a leader that was deposed, and does not know it.
	if err := t.Replica.ProveLeadership(ctx); err != nil {
		return err
	}
	if t.Replica.Leadership().Term != t.number {
		return errors.New(errors.KindNotLeader, "the leader's term has ended")
	}
	if err := t.granting.Acquire(ctx, 1); err != nil {
		return err
	}
	defer t.granting.Release(1)
	var current slot.Timeline
	t.view(func(tab *table.Table, _ uint64) { current = tab.Timeline })
	if isMarkedMeanwhile := current != newer.compared && current > newer.shows; isMarkedMeanwhile {
		return nil
	}
	t.awaitRecall(ctx)
	t.Log.Error(report.OldStore+"; see dfs status", "disk", newer.id)
	timeline := max(timelineNow(), current+1, newer.shows+1)
	// A pool that is not enabled has no id yet, and the first one begins no timeline.
	return t.Propose(ctx, table.SetCluster{ID: t.Replica.ClusterID()}, table.MarkOld(newer.id, timeline))
}

// awaitRecall lets writers end their grants. A new timeline voids those, and a writer that adopts a slot of a void grant
// loses its session.
func (t *term) awaitRecall(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, recallWait)
	defer cancel()
	all := func(table.Grant) bool { return true }
	t.recall(all)
	for len(t.holders(all)) > 0 {
		if retry.Sleep(ctx, pollPause) != nil {
			return
		}
	}
}

// timelineNow comes from the clock, because the state may be older than an earlier recovery.
func timelineNow() slot.Timeline { return slot.Timeline(time.Now().Unix()) }

// clusterChanges records the cluster's id. The mark of an old store follows it, so that only dfs pool resume ends a mark.
func clusterChanges(tab *table.Table, id string, timeline slot.Timeline) []table.Change {
	changes := []table.Change{table.SetCluster{ID: id, Timeline: timeline}}
	if newer, isOld := tab.NewerDisk(); isOld {
		changes = append(changes, table.MarkOld(newer, max(timeline, tab.Timeline)+1))
	}
	return changes
}

// newerDiskOf returns report.Safety.NewerDisk.
func newerDiskOf(tab *table.Table) string {
	if newer, isOld := tab.NewerDisk(); isOld {
		return newer.String()
	}
	return ""
}

func storeAge(tab *table.Table) poolpb.StoreAge {
	if tab.StoreIsOld() {
		return poolpb.StoreAge_STORE_AGE_OLD
	}
	return poolpb.StoreAge_STORE_AGE_CURRENT
}

func frontierFromWire(in *poolpb.Frontier) slot.Frontier {
	f := slot.Frontier{Stamp: stampFromWire(in.GetStamp()), Segment: slot.SegmentID(in.GetSegment()),
		Ends: map[slot.SegmentID]int{}}
	for _, end := range in.GetEnds() {
		f.Ends[slot.SegmentID(end.Segment)] = int(end.Slot)
	}
	return f
}

// StoreIsOld reports whether the store is marked. Until the pool is enabled, only the running term has the mark.
func (l *Leader) StoreIsOld() (isOld bool) {
	if t := l.term.Load(); t != nil {
		t.view(func(tab *table.Table, _ uint64) { isOld = tab.StoreIsOld() })
		return isOld
	}
	l.opt.Replica.View(func(s *blockstore.State, _ uint64) { isOld = s.Pool().StoreIsOld() })
	return isOld
}
