// Package touched remembers roughly which vdisks have changed, so that a repeated scan can skip the others. It errs
// only by naming too many: all vdisks of a group, or all vdisks.
package touched

import (
	"slices"
	"sync"
)

const (
	// GroupSize is how many consecutive vdisks count as one.
	GroupSize = 512
	// groupsMax bounds a Tracker's memory to about 2 MiB.
	groupsMax = 1 << 16
)

// Set is some groups of vdisks. The zero Set is empty.
type Set struct {
	isAll  bool
	groups []uint64 // ascending
}

// Add adds the group of a vdisk.
func (s *Set) Add(vdisk uint64) {
	if i, found := slices.BinarySearch(s.groups, vdisk/GroupSize); !found {
		s.groups = slices.Insert(s.groups, i, vdisk/GroupSize)
	}
}

// Union returns a new Set.
func (s Set) Union(other Set) Set {
	groups := slices.Concat(s.groups, other.groups)
	slices.Sort(groups)
	return Set{isAll: s.isAll || other.isAll, groups: slices.Compact(groups)}
}

// Next returns the lowest vdisk of the set that is not below from.
func (s Set) Next(from uint64) (vdisk uint64, ok bool) {
	i, found := slices.BinarySearch(s.groups, from/GroupSize)
	switch {
	case s.isAll || found:
		return from, true
	case i == len(s.groups):
		return 0, false
	}
	return s.groups[i] * GroupSize, true
}

// Has reports whether the set has a vdisk.
func (s Set) Has(vdisk uint64) bool {
	next, ok := s.Next(vdisk)
	return ok && next == vdisk
}

// Moment is a point in the life of one Tracker. All vdisks have changed since the zero Moment.
type Moment uint64

// Tracker is safe for concurrent use. The zero Tracker is ready.
type Tracker struct {
	mu        sync.Mutex
	now       Moment
	forgotten Moment            // changes up to this one may be missing from last
	last      map[uint64]Moment // by group
}

// Note records a change. The caller makes the change visible first.
func (t *Tracker) Note(vdisk uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.last) == groupsMax {
		t.last = nil
		t.forgotten = t.now
	}
	if t.last == nil {
		t.last = map[uint64]Moment{}
	}
	t.last[vdisk/GroupSize] = t.now
}

// Since returns what has changed since a Moment, and the Moment to pass next time.
func (t *Tracker) Since(then Moment) (changed Set, now Moment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.now++
	if then <= t.forgotten {
		return Set{isAll: true}, t.now
	}
	for group, last := range t.last {
		if last >= then {
			changed.groups = append(changed.groups, group)
		}
	}
	slices.Sort(changed.groups)
	return changed, t.now
}
