package device

import (
	"slices"

	"dfs/blockstore"
	"dfs/internal/errors"
)

var _ blockstore.SnapshotDevice = (*Device)(nil)

// snapshotSet is the snapshots that exist as of a log index. It is immutable.
type snapshotSet struct {
	declared bool // false until the first SetSnapshots
	index    uint64
	views    []blockstore.View // ascending
}

// upTo returns the number of snapshots at or below index.
func (s *snapshotSet) upTo(index uint64) int {
	n, found := slices.BinarySearch(s.views, blockstore.View(index))
	if found {
		n++
	}
	return n
}

// generation returns the newest snapshot, or 0. New layers are born with it.
func (s *snapshotSet) generation() uint64 {
	if len(s.views) == 0 {
		return 0
	}
	return uint64(s.views[len(s.views)-1])
}

// generationOf returns the newest snapshot that does not see a layer of this birth, or 0. A birth beyond the set's
// index comes from a replica that is further on, and counts as a snapshot that exists.
func (s *snapshotSet) generationOf(birth uint64) uint64 {
	if birth > s.index {
		return birth
	}
	if n := s.upTo(birth); n > 0 {
		return uint64(s.views[n-1])
	}
	return 0
}

// oldestSeeing returns the oldest view that reads a layer of this birth.
func (s *snapshotSet) oldestSeeing(birth uint64) blockstore.View {
	if n := s.upTo(birth); n < len(s.views) {
		return s.views[n]
	}
	return blockstore.Live
}

func (s *snapshotSet) has(v blockstore.View) bool {
	_, found := slices.BinarySearch(s.views, v)
	return found || v == blockstore.Live
}

// check returns KindStale unless all views exist.
func (s *snapshotSet) check(views ...blockstore.View) error {
	for _, v := range views {
		if !s.has(v) {
			return errors.New(errors.KindStale, "there is no snapshot at log index %d", v)
		}
	}
	return nil
}

// lacksAnyOf reports whether a snapshot of other is missing from s.
func (s *snapshotSet) lacksAnyOf(other *snapshotSet) bool {
	return slices.ContainsFunc(other.views, func(v blockstore.View) bool { return !s.has(v) })
}

// snapshotKeeper keeps the header, the ledger and the records consistent with the set of snapshots.
type snapshotKeeper struct{ d *Device }

// SetSnapshots is blockstore.SnapshotDevice's.
func (d *Device) SetSnapshots(index uint64, views []blockstore.View) error {
	for i, v := range views {
		if v == blockstore.Live || uint64(v) > index || i > 0 && v <= views[i-1] {
			return errors.New(errors.KindInvalid, "device: snapshots %v are not ascending within 1 to %d", views, index)
		}
	}
	set, old := &snapshotSet{declared: true, index: index, views: slices.Clone(views)}, d.snapshots.Load()
	recount := d.layered.Load() && (!old.declared || index < old.index)
	k := snapshotKeeper{d}
	if err := k.switchSnapshots(old, set); err != nil {
		return err
	}
	if recount {
		if err := k.recount(); err != nil {
			return err
		}
	}
	if recount || set.lacksAnyOf(old) {
		d.reclaimer.schedule()
	}
	return nil
}

func (k snapshotKeeper) switchSnapshots(old, set *snapshotSet) error {
	if err := k.d.enter(); err != nil {
		return err
	}
	defer k.d.leave()
	if old.lacksAnyOf(set) {
		if err := k.allowLayers(); err != nil {
			return k.d.fail("snapshot", err)
		}
		// A layer is flushed before it is frozen. Doing that for all at once takes one sync instead of one per chunk.
		if err := k.d.writeAll(); err != nil {
			return err
		}
	}
	k.d.ledger.rebase(set)
	k.d.snapshots.Store(set)
	return nil
}

// allowLayers raises the header's version durably. It must precede the first layered structure.
func (k snapshotKeeper) allowLayers() error {
	if k.d.layered.Load() {
		return nil
	}
	k.d.header.layered = true
	if err := k.commitOnHost(k.d.rewriteHeader); err != nil {
		return err
	}
	k.d.layered.Store(true)
	return nil
}

// commitOnHost runs a durable change of a file that stays on the host. A given volume counts it as an operation.
func (k snapshotKeeper) commitOnHost(change func() error) error {
	if given, ok := k.d.files.vol.(givenVolume); ok {
		return given.v.CommitMap(change)
	}
	return change()
}

// checkGeneration fails if the device cannot know which layers the record at index may change.
func (k snapshotKeeper) checkGeneration(index uint64) error {
	set := k.d.snapshots.Load()
	if k.d.layered.Load() && !set.declared {
		return errors.New(errors.KindInvalid, "the device has layers, but its snapshots have not been declared")
	}
	if set.generation() >= index && len(set.views) > 0 {
		return errors.New(errors.KindInvalid, "the record is not newer than snapshot %d", set.generation())
	}
	return nil
}

// recount rebuilds the ledger from the map. It excludes all other calls.
func (k snapshotKeeper) recount() error {
	k.d.life.Lock()
	defer k.d.life.Unlock()
	if k.d.closed {
		return nil
	}
	k.d.ledger.reset()
	for after := (*blockstore.ChunkID)(nil); ; {
		page, err := k.d.listAfter(after, reclaimPage)
		if err != nil {
			return k.d.fail("snapshot", err)
		}
		for i := range page {
			k.d.ledger.addStack(&page[i].e, 1)
			after = &page[i].id
		}
		if len(page) < reclaimPage {
			return nil
		}
	}
}

// SnapshotUsage is blockstore.SnapshotDevice's.
func (d *Device) SnapshotUsage() blockstore.SnapshotUsage {
	usage := d.ledger.usage()
	usage.Unreclaimed += d.reclaimer.pendingBlocks()
	return usage
}
