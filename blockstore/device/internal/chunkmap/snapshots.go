package chunkmap

import (
	"math"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// SnapshotSet is the snapshots that exist as of a log index. It is immutable.
type SnapshotSet struct {
	Declared bool // false until the first SetSnapshots
	Index    uint64
	Views    []blockstore.View // ascending
}

// upTo returns the number of snapshots at or below index.
func (s *SnapshotSet) upTo(index uint64) int {
	n, found := slices.BinarySearch(s.Views, blockstore.View(index))
	if found {
		n++
	}
	return n
}

// era returns the newest snapshot, or 0. New layers are born with it.
func (s *SnapshotSet) era() uint64 {
	if len(s.Views) == 0 {
		return 0
	}
	return uint64(s.Views[len(s.Views)-1])
}

// eraOf returns the newest snapshot that does not see a layer of this birth, or 0. A birth beyond the set's
// index comes from a replica that is further on, and counts as a snapshot that exists.
func (s *SnapshotSet) eraOf(birth uint64) uint64 {
	if birth > s.Index {
		return birth
	}
	if n := s.upTo(birth); n > 0 {
		return uint64(s.Views[n-1])
	}
	return 0
}

// oldestSeeing returns the oldest view that reads a layer of this birth.
func (s *SnapshotSet) oldestSeeing(birth uint64) blockstore.View {
	if n := s.upTo(birth); n < len(s.Views) {
		return s.Views[n]
	}
	return blockstore.Live
}

func (s *SnapshotSet) has(v blockstore.View) bool {
	_, found := slices.BinarySearch(s.Views, v)
	return found || v == blockstore.Live
}

// Check returns KindStale unless all views exist.
func (s *SnapshotSet) Check(views ...blockstore.View) error {
	for _, v := range views {
		if !s.has(v) {
			return errors.New(errors.KindStale, "there is no snapshot at log index %d", v)
		}
	}
	return nil
}

// LacksAnyOf reports whether a snapshot of other is missing from s.
func (s *SnapshotSet) LacksAnyOf(other *SnapshotSet) bool {
	return slices.ContainsFunc(other.Views, func(v blockstore.View) bool { return !s.has(v) })
}

// checkEra fails if the device cannot know which layers the record at index may change.
func (m *Map) checkEra(index uint64) error {
	set := m.snapshots.Load()
	if m.status.Layered.Load() && !set.Declared {
		return errors.New(errors.KindInvalid, "the device has layers, but its snapshots have not been declared")
	}
	if set.era() >= index && len(set.Views) > 0 {
		return errors.New(errors.KindInvalid, "the record is not newer than snapshot %d", set.era())
	}
	return nil
}

// SnapshotUsage counts the blocks that the live view does not contain.
func (m *Map) SnapshotUsage() blockstore.SnapshotUsage {
	usage := m.hidden.usage()
	usage.Unreclaimed += m.reclaimer.pending.Load()
	return usage
}

// Snapshots returns the current set.
func (m *Map) Snapshots() *SnapshotSet { return m.snapshots.Load() }

// SetSnapshots replaces the set. If it adds a snapshot, the header must allow layers.
func (m *Map) SetSnapshots(set *SnapshotSet) {
	m.hidden.rebase(set)
	m.snapshots.Store(set)
}

// Recount rebuilds the counts of hidden blocks. No other call runs.
func (m *Map) Recount() error {
	m.hidden.reset()
	_, err := m.walkAfter(nil, math.MaxInt, func(l *Listed) { m.hidden.addStack(&l.Entry, 1) })
	return err
}
