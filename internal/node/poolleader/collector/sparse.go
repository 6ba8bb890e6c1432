package collector

import (
	"context"
	"slices"

	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
)

const (
	sparseFraction = 8  // a segment is nearly empty if at most one slot in so many is live
	sparseSegments = 16 // in one call of Sparse
)

// Sparse returns the pieces in some nearly empty segments, once the table is half full. Rewriting those pieces lets the
// segments go. The search starts after the given segment, and the next call continues after last.
func (c *Collector) Sparse(ctx context.Context, t *table.Table,
	after slot.SegmentID) (owners []slot.Owner, last slot.SegmentID) {
	if len(t.Segments) < table.SegmentsMax/2 || t.Recovered {
		return nil, 0
	}
	found := 0
	for _, s := range t.SegmentsAfter(after) {
		// A snapshot that holds dropped slots would keep the segment anyway.
		if !t.Sealed(s) || s.Dropped != "" || s.Next-s.Free.Count() > s.Slots/sparseFraction {
			continue
		}
		infos, _ := c.owners(ctx, s, s.Held())
		owners = slices.Grow(owners, len(infos))
		for _, info := range infos {
			owners = append(owners, info.Owner)
		}
		if found++; found == sparseSegments {
			return owners, s.ID
		}
	}
	return owners, 0
}
