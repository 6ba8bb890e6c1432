package blockstore

import "dfs/internal/base/errors"

// The limits of a DiffQuery.
const (
	DiffIntervalsMax = 2 * (SnapshotsMax + 1) // two sequences from the empty store to the live view
	DiffRangesMax    = 8192
)

// Interval leads from a snapshot to a newer view. A From of 0 is the empty store.
type Interval struct{ From, To View }

// ChunkRange is the chunks from First to Last of one vdisk.
type ChunkRange struct{ VDisk, First, Last uint64 }

// Bounds returns the first and the last chunk.
func (r ChunkRange) Bounds() (first, last ChunkID) {
	return ChunkID{VDisk: r.VDisk, Chunk: r.First}, ChunkID{VDisk: r.VDisk, Chunk: r.Last}
}

// DiffQuery asks for one page of the changes between many pairs of views.
//
// A chunk's entry in the map has all its layers, so one visit serves every pair. The listing can be limited to some
// chunks, and then costs nothing for the others.
type DiffQuery struct {
	Intervals []Interval
	Ranges    []ChunkRange // ascending and disjoint; none stands for the whole store
	After     *ChunkID     // nil, or the Next of the previous page
}

// Validate returns KindInvalid for a query that breaks a limit or an order.
func (q DiffQuery) Validate() error {
	if len(q.Intervals) == 0 || len(q.Intervals) > DiffIntervalsMax || len(q.Ranges) > DiffRangesMax {
		return errors.New(errors.KindInvalid, "cannot list changes for %d pairs of views and %d ranges of chunks",
			len(q.Intervals), len(q.Ranges))
	}
	for _, t := range q.Intervals {
		if t.To != Live && t.From >= t.To {
			return errors.New(errors.KindInvalid, "snapshot %d is not older than snapshot %d", t.From, t.To)
		}
	}
	var previous ChunkID
	for i, r := range q.Ranges {
		first, last := r.Bounds()
		overlaps := i > 0 && first.Compare(previous) <= 0
		if overlaps || r.First > r.Last {
			return errors.New(errors.KindInvalid, "the range of chunks %+v is out of order", r)
		}
		previous = last
	}
	return nil
}

// Newest returns the newest snapshot that the query names, and whether it also names the live view.
func (q DiffQuery) Newest() (snapshot View, hasLive bool) {
	for _, t := range q.Intervals {
		snapshot = max(snapshot, t.From, t.To)
		hasLive = hasLive || t.To == Live
	}
	return snapshot, hasLive
}

// IntervalChange is what one interval has changed in one chunk.
type IntervalChange struct {
	Change
	Interval int // its index in the query
}

// DiffPage is all changes of some chunks, in the order of chunks. It may be empty.
type DiffPage struct {
	Changes []IntervalChange
	Next    *ChunkID // nil in the last page
}
