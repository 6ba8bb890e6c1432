package poolleader

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/internal/base/retry"
	"dfs/node/poolleader/remains"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	// lossPauseFactor is the pause after a search for losses, in multiples of the time that the search took.
	lossPauseFactor = 10
	// lossRetry is the pause after a search that has failed.
	lossRetry = 15 * time.Second
	// A list without a zeroed file is read only once in listRest, if it is older than that. Its repair has ended then.
	listRest = time.Hour
)

// losses is what the term has found out about the files and snapshots that lack data.
type losses struct {
	mu          sync.Mutex
	snapshots   []blockstore.View
	zeroedFiles int
	listProblem string
}

func (t *term) describeLosses(out *report.Pool) {
	var snapshots []blockstore.Snapshot
	t.Replica.View(func(s *blockstore.State, _ uint64) { snapshots = s.Snapshots() })
	t.losses.mu.Lock()
	defer t.losses.mu.Unlock()
	for _, s := range snapshots {
		if slices.Contains(t.losses.snapshots, s.View) {
			out.DamagedSnapshots = append(out.DamagedSnapshots, s.Name)
		}
	}
	out.ZeroedFiles, out.ZeroedProblem = t.losses.zeroedFiles, t.losses.listProblem
}

// repeatSearch runs a search until ctx ends, for a small share of the time.
func (t *term) repeatSearch(ctx context.Context, search func() error) {
	for pause := time.Duration(0); retry.Sleep(ctx, pause) == nil; {
		began := time.Now()
		err := search()
		pause = max(roundInterval, lossPauseFactor*time.Since(began))
		if err != nil {
			t.Log.Debug("cannot search for lost data; will retry", "error", err)
			pause = max(pause, lossRetry)
		}
	}
}

// watchSnapshots finds the snapshots that need lost slots which no file uses. A new snapshot needs none of them,
// unless one was revived in between.
func (t *term) watchSnapshots(ctx context.Context) {
	var searched map[slot.SegmentID]slot.Set
	var searchedAt uint64
	t.repeatSearch(ctx, func() error {
		slots, index := t.lostDropped()
		wasRevived := func(id slot.SegmentID) bool { return t.RevivedAfter(id, searchedAt) }
		if maps.Equal(slots, searched) && !slices.ContainsFunc(slices.Collect(maps.Keys(slots)), wasRevived) {
			return nil
		}
		views, err := remains.SnapshotsWith(ctx, t, slots, index)
		if err != nil {
			return err
		}
		searched, searchedAt = slots, index
		t.losses.mu.Lock()
		defer t.losses.mu.Unlock()
		t.losses.snapshots = views
		return nil
	})
}

// lostDropped returns the dropped slots that are lost, and the table's log index.
func (t *term) lostDropped() (slots map[slot.SegmentID]slot.Set, index uint64) {
	damage := t.examiner.Damage()
	var tab *table.Table
	t.view(func(now *table.Table, applied uint64) { tab, index = now.Clone(), applied })
	slots = map[slot.SegmentID]slot.Set{}
	for _, s := range tab.Segments {
		if s.Dropped == "" {
			continue
		}
		if lost := s.Lacking(table.AnyCopy).Intersect(s.Dropped).Minus(damage[s.ID].Slots); lost != "" {
			slots[s.ID] = lost
		}
	}
	return slots, index
}

// watchZeroed counts the files that have zeros in place of lost data, also without a pool. An idle cluster reads nothing for that.
func (t *term) watchZeroed(ctx context.Context) {
	var counted uint64        // a log index
	var resting *layout.Inode // a list that is not read before restEnds
	var restEnds time.Time
	t.repeatSearch(ctx, func() error {
		var index uint64
		t.Replica.View(func(_ *blockstore.State, applied uint64) { index = applied })
		if index == counted {
			return nil
		}
		local := t.Replica.LocalAt(blockstore.Live)
		image := fsimage.OfStore(local.ReadLocal, local.PresenceLocal, index)
		view := zeroed.In(ctx, image)
		file, err := view.Find()
		if err != nil {
			return err
		}
		if !isSameVersion(file, resting) || time.Now().After(restEnds) {
			isEmpty, err := t.countZeroed(view, file)
			if err != nil {
				return err
			}
			resting = nil
			if isEmpty && file != nil && time.Since(file.Mtime.Time()) > listRest {
				resting, restEnds = file, time.Now().Add(listRest)
			}
		}
		counted = index
		return nil
	})
}

func isSameVersion(a, b *layout.Inode) bool {
	return a != nil && b != nil && a.Ino == b.Ino && a.Change == b.Change
}

func (t *term) countZeroed(view zeroed.View, file *layout.Inode) (isEmpty bool, _ error) {
	list, err := view.Load(file)
	problem := ""
	if fsimage.IsUnreadable(err) {
		if now, err := view.Find(); !isSameVersion(file, now) { // it was replaced while it was read
			return false, err
		}
		problem = err.Error()
	} else if err != nil {
		return false, err
	}
	t.losses.mu.Lock()
	defer t.losses.mu.Unlock()
	t.losses.zeroedFiles, t.losses.listProblem = len(list), problem
	return err == nil && len(list) == 0, nil
}
