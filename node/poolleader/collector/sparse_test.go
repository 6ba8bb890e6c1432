package collector

import (
	"slices"
	"testing"

	"dfs/pool/slot"
	"dfs/pool/table"
)

func TestManyNearlyEmptySegmentsOfASmallTableAreRewritten(t *testing.T) {
	for _, test := range []struct{ full, sparse, want int }{
		{full: 100, sparse: 15},
		{full: 100, sparse: 16, want: 16},
		{full: 1000, sparse: 100},
		{full: 0, sparse: 100}, // that would rewrite all data
	} {
		c, collector := newCluster()
		sparse := &table.Segment{ID: 1, Slots: 96, Next: 96, Free: slot.Range(1, 96), LiveBlocks: slot.PieceBlocks,
			Copies: c.segment.Copies}
		full := &table.Segment{ID: 2, Slots: 96, Next: 96, LiveBlocks: 96 * slot.PieceBlocks}
		tab := &table.Table{LiveBlocks: uint64(test.sparse+96*test.full) * slot.PieceBlocks}
		tab.Segments = slices.Concat(slices.Repeat([]*table.Segment{sparse}, test.sparse),
			slices.Repeat([]*table.Segment{full}, test.full))
		if owners, _ := collector.Sparse(t.Context(), tab, 0); len(owners) != test.want {
			t.Errorf("%+v: %d pieces are rewritten", test, len(owners))
		}
	}
}
