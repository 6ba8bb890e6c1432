// Package chunkdiff declares a listing of the store's changes for many pairs of views at once.
//
// A chunk's entry in the map has all its layers, so one visit serves every pair. The listing can be limited to some
// chunks, and then costs nothing for the others. For each pair it gives what blockstore.SnapshotReader.Changes gives.
package chunkdiff

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// The limits of a Query.
const (
	IntervalsMax = 2 * (blockstore.SnapshotsMax + 1) // two sequences from the empty store to the live view
	RangesMax    = 8192
)

// Interval leads from a snapshot to a newer view. A From of 0 is the empty store.
type Interval struct{ From, To blockstore.View }

// Range is the chunks from First to Last of one vdisk.
type Range struct{ VDisk, First, Last uint64 }

// Bounds returns the first and the last chunk.
func (r Range) Bounds() (first, last blockstore.ChunkID) {
	return blockstore.ChunkID{VDisk: r.VDisk, Chunk: r.First}, blockstore.ChunkID{VDisk: r.VDisk, Chunk: r.Last}
}

// Query asks for one page.
type Query struct {
	Intervals []Interval
	Ranges    []Range             // ascending and disjoint; none stands for the whole store
	After     *blockstore.ChunkID // nil, or the Next of the previous page
}

// Validate returns KindInvalid for a query that breaks a limit or an order.
func (q Query) Validate() error {
	if len(q.Intervals) == 0 || len(q.Intervals) > IntervalsMax || len(q.Ranges) > RangesMax {
		return errors.New(errors.KindInvalid, "cannot list changes for %d pairs of views and %d ranges of chunks",
			len(q.Intervals), len(q.Ranges))
	}
	for _, t := range q.Intervals {
		if t.To != blockstore.Live && t.From >= t.To {
			return errors.New(errors.KindInvalid, "snapshot %d is not older than snapshot %d", t.From, t.To)
		}
	}
	var previous blockstore.ChunkID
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
func (q Query) Newest() (snapshot blockstore.View, hasLive bool) {
	for _, t := range q.Intervals {
		snapshot = max(snapshot, t.From, t.To)
		hasLive = hasLive || t.To == blockstore.Live
	}
	return snapshot, hasLive
}

// Change is what one interval has changed in one chunk.
type Change struct {
	blockstore.Change
	Interval int // its index in the query
}

// Page is all changes of some chunks, in the order of chunks. It may be empty.
type Page struct {
	Changes []Change
	Next    *blockstore.ChunkID // nil in the last page
}

// Lister is a replica, or a client that asks one.
type Lister interface {
	// Diff returns KindStale if a snapshot does not exist, and KindNotImpl if the replica is too old for the call.
	Diff(ctx context.Context, q Query) (Page, error)
}

// Device lists the changes in its own map.
type Device interface {
	// Diff ends a page once it has visited limit chunks, or has limit changes.
	Diff(q Query, limit int) (Page, error)
}

// ErrNotImpl is the error of a store that has only the released interfaces.
var ErrNotImpl = errors.New(errors.KindNotImpl, "the store lists changes for only one pair of views at a time")
