package collector

import (
	"context"
	"math"
	"slices"

	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	sparseFraction = 8  // a segment is nearly empty if at most one slot in so many is live
	sparseSegments = 16 // in one call of Sparse
)

// isSparse leaves out a segment with dropped slots, because a snapshot that holds them would keep the segment anyway.
func isSparse(t *table.Table, s *table.Segment, blocksMax uint64) bool {
	nearlyEmpty := s.LiveBlocks <= blocksMax && s.Next-s.Free.Count() <= s.Slots/sparseFraction
	return nearlyEmpty && t.Sealed(s) && s.Dropped == ""
}

// rewriteLimit returns the most blocks that a segment may have to be rewritten, and whether any should be. Snapshots
// and backups store a rewritten piece again. So until the table is half full, a rewrite must remove many segments for
// little data: an eighth of the segments must each have at most an eighth of the average.
func rewriteLimit(t *table.Table) (blocksMax uint64, due bool) {
	if len(t.Segments) >= table.SegmentsMax/2 {
		return math.MaxUint64, true
	}
	blocksMax = t.LiveBlocks / uint64(max(1, len(t.Segments))) / sparseFraction
	count := 0
	for _, s := range t.Segments {
		if isSparse(t, s, blocksMax) {
			count++
		}
	}
	return blocksMax, count >= max(sparseSegments, len(t.Segments)/sparseFraction)
}

// Sparse returns the pieces in some nearly empty segments, once the table has many of those. Rewriting the pieces lets
// the segments go. The search starts after the given segment, and the next call continues after last.
func (c *Collector) Sparse(ctx context.Context, t *table.Table,
	after slot.SegmentID) (owners []slot.Owner, last slot.SegmentID) {
	blocksMax, due := rewriteLimit(t)
	if !due || t.Recovered {
		return nil, 0
	}
	found := 0
	for _, s := range t.SegmentsAfter(after) {
		if !isSparse(t, s, blocksMax) {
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
