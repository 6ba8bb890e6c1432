package table

import (
	"fmt"

	"dfs/internal/pool/slot"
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

// LastMark returns the disk of a MarkOld that ends a table's Clusters. The pool may have been resumed since.
func LastMark(clusters []string) (newer slot.DiskID, isMarked bool) {
	if len(clusters) == 0 {
		return 0, false
	}
	_, err := fmt.Sscanf(clusters[len(clusters)-1], markFormat, &newer, new(slot.Timeline))
	return newer, err == nil
}

// NewerDisk returns the disk that has proved the store old, from MarkOld until Resume.
func (t *Table) NewerDisk() (newer slot.DiskID, isOld bool) {
	if !t.Recovered {
		return 0, false
	}
	return LastMark(t.Clusters)
}

// StoreIsOld reports whether there is a NewerDisk.
func (t *Table) StoreIsOld() bool {
	_, isOld := t.NewerDisk()
	return isOld
}
