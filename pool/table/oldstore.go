package table

import (
	"fmt"
	"slices"

	"dfs/pool/slot"
)

// markFormat is the id that marks a store as old. It names a disk that was ahead, and the timeline makes it unique.
const markFormat = "old-store/%016x/%d"

// Frontier returns what the table has handed out, if index is that of its last entry.
//
// Only open segments have an end. So the data of lost entries does not count after a recovery, which closes all segments
// and begins a later timeline.
func (t *Table) Frontier(index uint64) slot.Frontier {
	f := slot.Frontier{Stamp: slot.Stamp{Timeline: t.Timeline, Index: index}, Segment: t.NextSegment() - 1,
		Ends: map[slot.SegmentID]int{}}
	for _, id := range t.OpenSegments {
		f.Ends[id] = t.Segment(id).Next
	}
	return f
}

// MarkOld returns the change that marks the store as older than a disk. Every release applies it as a recovery.
func MarkOld(newer slot.DiskID, timeline slot.Timeline) SetCluster {
	return SetCluster{ID: fmt.Sprintf(markFormat, uint64(newer), timeline), Timeline: timeline}
}

// Mark is what MarkOld has recorded.
type Mark struct {
	Disk     slot.DiskID
	Timeline slot.Timeline
	IsLast   bool // no recovery has followed
}

// LastMark returns the newest mark among a table's Clusters, or the zero Mark. The pool may have been resumed since.
func LastMark(clusters []string) Mark {
	for i, id := range slices.Backward(clusters) {
		m := Mark{IsLast: i == len(clusters)-1}
		if _, err := fmt.Sscanf(id, markFormat, &m.Disk, &m.Timeline); err == nil {
			return m
		}
	}
	return Mark{}
}

// NewerDisk returns the disk that has proved the store old, from MarkOld until Resume.
func (t *Table) NewerDisk() (newer slot.DiskID, isOld bool) {
	if !t.Recovered {
		return 0, false
	}
	m := LastMark(t.Clusters)
	return m.Disk, m.IsLast
}

// StoreIsOld reports whether there is a NewerDisk.
func (t *Table) StoreIsOld() bool {
	_, isOld := t.NewerDisk()
	return isOld
}
