package watch

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/wire/watchpb"
	"dfs/node/observe/notify"
	"dfs/node/snapshots"
	"dfs/wal"
)

const (
	gib     = 1 << 30 / wal.BlockSize
	undoNow = "auto-before-restore-2000-01-01T000000Z"
)

// files changes a Drift as the file system would.
type files struct {
	snapshots.Drift
	lastView blockstore.View
}

func newFiles() files {
	return files{LiveStore: 100 * gib, LivePool: 100 * gib, StoreCapacity: 250 * gib}
}

func (f *files) read() snapshots.Drift {
	d := f.Drift
	d.Snapshots = slices.Clone(d.Snapshots)
	return d
}

func (f *files) snapshot(name string, at time.Time) {
	f.lastView++
	f.Snapshots = append(f.Snapshots, snapshots.Dropped{View: f.lastView, Name: name, Time: at})
}

// overwrite replaces blocks that all snapshots have.
func (f *files) overwrite(store, pool int64) {
	f.DroppedPool += pool
	for i := range f.Snapshots {
		f.Snapshots[i].Store += store
		f.Snapshots[i].Pool += pool
	}
}

func (f *files) remove(store, pool int64) {
	f.overwrite(store, pool)
	f.LiveStore -= store
	f.LivePool -= pool
}

// scene is a leader's detector beside a schedule that keeps the first snapshot and 24 hourly ones. It begins at 2:30.
type scene struct {
	files
	detector massDetector
	now      time.Time
	named    []string
}

// pass calls change, if that is not nil, before each reading. Readings are 30 seconds apart.
func (s *scene) pass(d time.Duration, change func()) {
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(30 * time.Second) {
		if s.now.Equal(s.now.Truncate(time.Hour)) {
			s.snapshot(s.now.Format("15:04"), s.now)
		}
		if len(s.Snapshots) > 25 {
			s.Snapshots = slices.Delete(s.Snapshots, 1, 2)
		}
		if change != nil {
			change()
		}
		if c := s.detector.observe(mark{s.read(), s.now}, time.Minute); c != nil {
			s.named = append(s.named, c.Snapshot)
		}
	}
}

func play(t *testing.T, name, want string, script func(s *scene)) {
	s := &scene{files: newFiles(), now: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)}
	s.pass(150*time.Minute, nil)
	script(s)
	s.pass(2*time.Hour, nil)
	if got := fmt.Sprint(s.named); got != want {
		t.Errorf("%s: the messages name %s, want %s", name, got, want)
	}
}

func TestMassChangeNamesASnapshotFromBeforeOnce(t *testing.T) {
	play(t, "deleted in the store", "[02:00]", func(s *scene) { s.remove(40*gib, 0) })
	play(t, "deleted in the pool", "[02:00]", func(s *scene) { s.remove(0, 40*gib) })
	play(t, "overwritten in both", "[02:00]", func(s *scene) { s.overwrite(20*gib, 20*gib) })
	play(t, "nearly all, across a snapshot", "[02:00]", func(s *scene) {
		s.pass(29*time.Minute, nil)
		s.pass(5*time.Minute, func() { s.remove(9*gib, 9*gib) })
	})
	play(t, "for hours", "[02:00]", func(s *scene) { s.pass(12*time.Hour, func() { s.overwrite(0, gib/16) }) })
	play(t, "freed only after the next snapshot", "[02:00]", func(s *scene) {
		s.pass(32*time.Minute, nil)
		s.remove(0, 40*gib)
	})
	play(t, "counted only after the next snapshot", "[02:00]", func(s *scene) {
		s.LivePool -= 40 * gib
		s.DroppedPool = 40 * gib
		s.pass(time.Hour, nil)
		for i := range 3 {
			s.Snapshots[i].Pool = 40 * gib
		}
	})
	play(t, "only the newest snapshot has the files", "[new]", func(s *scene) {
		s.LivePool += 500 * gib
		s.LiveStore += 150 * gib
		s.pass(time.Minute/2, nil)
		s.snapshot("new", s.now)
		s.LiveStore -= 200 * gib
		s.Snapshots[3].Store = 200 * gib
	})
	play(t, "a second time", "[02:00 03:00]", func(s *scene) {
		s.remove(0, 80*gib)
		s.pass(time.Hour, nil)
		s.remove(24*gib, 0)
	})
	play(t, "soon after a rollback", "[02:00]", func(s *scene) {
		s.snapshot(undoNow, s.now)
		s.pass(3*time.Minute, nil)
		s.remove(0, 40*gib)
	})
}

func TestOrdinaryDaysAreNoMassChange(t *testing.T) {
	play(t, "a tenth", "[]", func(s *scene) { s.remove(10*gib, 10*gib) })
	play(t, "a tenth each day", "[]", func(s *scene) { s.pass(4*day, func() { s.overwrite(0, 20*gib/2880) }) })
	play(t, "the same twentieth each hour", "[]", func(s *scene) {
		s.pass(day, func() { s.Snapshots[len(s.Snapshots)-1].Store = 10 * gib })
	})
	play(t, "one of few files", "[]", func(s *scene) {
		s.detector = massDetector{}
		s.LiveStore, s.LivePool = 0, 2*gib
		s.pass(time.Hour, nil)
		s.remove(0, gib)
	})
	play(t, "a move to the pool", "[]", func(s *scene) {
		s.pass(45*time.Minute, func() { s.remove(gib, 0); s.LivePool += gib })
	})
	play(t, "a new leader counts the pool again", "[]", func(s *scene) {
		s.detector = massDetector{}
		s.DroppedPool = 80 * gib
		s.pass(10*time.Minute, func() { s.Snapshots[0].Pool += 4 * gib })
	})
	play(t, "one wrong reading", "[]", func(s *scene) {
		s.overwrite(80*gib, 0)
		s.pass(time.Minute, nil)
		s.overwrite(-80*gib, 0)
	})
	play(t, "a rollback between two readings", "[]", func(s *scene) {
		s.snapshot(undoNow, s.now)
		s.remove(40*gib, 40*gib)
	})
	play(t, "a rollback that is counted late", "[]", func(s *scene) {
		s.detector = massDetector{}
		s.overwrite(0, 80*gib)
		s.pass(time.Minute, nil)
		s.snapshot(undoNow, s.now)
		s.pass(10*time.Minute, nil)
		s.overwrite(0, -80*gib)
		s.DroppedPool = 80 * gib
		s.Snapshots[3].Pool = 80 * gib
	})
	play(t, "a rollback after a long comparison", "[]", func(s *scene) {
		s.snapshot(undoNow, s.now)
		s.pass(20*time.Minute, nil)
		s.IsRestoring = true
		s.pass(45*time.Minute, func() { s.overwrite(gib, 0) })
		s.IsRestoring = false
	})
}

func TestMassChangeReachesEachTargetOnce(t *testing.T) {
	simulate(t, func(w *world) {
		w.add(&watchpb.AddTargetRequest{Url: "ntfy://127.0.0.1/topic"})
		w.locked(func() { w.files.snapshot("before", time.Now()) })
		w.expect(time.Hour)
		w.locked(func() { w.broken = notify.Ntfy; w.files.remove(0, 50*gib) })
		w.expect(3*time.Minute, "a:mass_change")
		w.restart("a")
		w.changeLeader()
		w.locked(func() { w.broken = "" })
		w.expect(time.Hour, "b:mass_change")
		w.changeLeader()
		w.expect(time.Hour)
		w.locked(func() { w.files.remove(50*gib, 0) })
		w.expect(3*time.Minute, "a:mass_change", "a:mass_change")
	})
}
