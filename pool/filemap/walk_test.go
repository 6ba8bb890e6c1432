package filemap

import (
	"slices"
	"testing"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
	"dfs/wal"
)

func TestPagesAreTheSetBitsWithinTheMap(t *testing.T) {
	const ino, end = 7, Base + PagesMax
	for first, want := range map[uint64][]PageAddr{
		0:        nil,
		Base - 4: {PageAt(ino, Base+1), PageAt(ino, Base+4)},
		end - 4:  {PageAt(ino, end-4), PageAt(ino, end-1)},
	} {
		span := wal.Span{VDisk: ino, Block: first, Count: 9}
		if got := slices.Collect(Pages(span, []byte{0b0010_1001, 0b11})); !slices.Equal(got, want) {
			t.Errorf("from block %d: %v, want %v", first, got, want)
		}
	}
}

func TestEntriesSkipUnusedPointersAndPassDamage(t *testing.T) {
	at, page := PageOf(owner), samplePage()
	page[5*PointerBytes] = 1
	var got []Entry
	for e, err := range at.Entries(page) {
		if damaged := e.Owner == at.Owner(5); damaged != errors.Is(err, errors.KindCorrupt) {
			t.Errorf("%v: %v", e.Owner, err)
		}
		got = append(got, e)
	}
	want := []Entry{
		{Owner: owner, Pointer: sample},
		{Owner: at.Owner(5)},
		{Owner: at.Owner(PerPage - 1), Zeros: slot.Full},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
	if covered := at.Covered(); covered.Block != owner.Piece*slot.PieceBlocks {
		t.Errorf("the page covers %v", covered)
	}
}
