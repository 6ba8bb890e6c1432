package table

import (
	"slices"

	"dfs/internal/base/fields"
	"dfs/pool/slot"
)

// SetCluster records the cluster's id. Each id after the first means a recovery, so the disks may be ahead of the
// table. A new timeline then begins: segments close, and grants and orders end. Granted slots stay so until Resume.
type SetCluster struct {
	ID       string
	Timeline slot.Timeline // at least; two recoveries from one state must differ in it
}

func (c SetCluster) appendTo(b []byte) []byte {
	return fields.Append(fields.AppendString(append(b, changeCluster), c.ID), uint64(c.Timeline))
}

func (c SetCluster) apply(t *Table, e Entry) error {
	if slices.Contains(t.Clusters, c.ID) {
		return nil
	}
	if t.Clusters = appendRecent(t.Clusters, c.ID, clustersMax); len(t.Clusters) == 1 {
		return nil
	}
	t.Timeline, t.Created, t.Recovered = max(t.Timeline+1, c.Timeline), 0, true
	t.Grants, t.Discards = nil, nil
	for _, id := range slices.Clone(t.OpenSegments) {
		t.edit(e, t.Segment(id), func(s *Segment) { s.Closed = true })
	}
	return nil
}

// Resume allows deletions again after a recovery. It frees the slots that only the lost entries can have adopted.
type Resume struct{}

func (Resume) appendTo(b []byte) []byte { return append(b, changeResume) }

func (Resume) apply(t *Table, e Entry) error {
	t.Recovered = false
	for _, s := range t.Segments {
		if s.ID.Timeline() < t.Timeline && (s.Granted != "" || s.Next < s.Slots) {
			t.edit(e, s, func(s *Segment) {
				s.Free = s.Free.Union(s.Granted).Union(slot.Range(s.Next, s.Slots))
				s.Granted, s.Next = "", s.Slots
			})
		}
	}
	return nil
}
