package table_test

import (
	"testing"

	"dfs/pool/slot"
	"dfs/pool/table"
)

func TestWhichDisksAreAheadOfATable(t *testing.T) {
	const index, mark = 20, slot.Timeline(1000)
	var tab table.Table
	apply := func(changes ...table.Change) {
		if err := tab.Apply(table.Entry{Index: index, Writer: 1}, changes...); err != nil {
			t.Fatal(err)
		}
	}
	apply(table.SetCluster{ID: "home"}, table.SetSettings{Copies: 2}, table.SetNode{ID: "a"}, table.SetNode{ID: "b"},
		table.SetDisk{ID: 1, Node: "a"}, table.SetDisk{ID: 2, Node: "b"},
		table.CreateSegment{Slots: 8, Disks: []slot.DiskID{1, 2}}, table.GrantSlots{Number: 1, Segment: 1, Count: 3})
	current := slot.Frontier{Stamp: slot.Stamp{Index: index}, Segment: 1, Ends: map[slot.SegmentID]int{1: 3}}
	newer := map[string]slot.Frontier{
		"a later copy":    {Stamp: slot.Stamp{Index: index + 1}},
		"a later segment": {Segment: 2},
		"a later slot":    {Ends: map[slot.SegmentID]int{1: 4}},
	}
	if current.IsAheadOf(tab.Frontier(index)) || tab.StoreIsOld() {
		t.Error("a disk that has used all that the table has handed out is ahead")
	}
	for name, shown := range newer {
		if !shown.IsAheadOf(tab.Frontier(index)) {
			t.Errorf("a disk with %s is not ahead", name)
		}
	}

	apply(table.MarkOld(0xabcdef0123456789, mark))
	if disk, isOld := tab.NewerDisk(); disk != 0xabcdef0123456789 || !isOld {
		t.Errorf("the mark names disk %v: %v", disk, isOld)
	}
	for name, shown := range newer {
		if shown.IsAheadOf(tab.Frontier(index)) {
			t.Errorf("a disk with %s is ahead of the new timeline", name)
		}
	}
	if later := (slot.Frontier{Stamp: slot.Stamp{Timeline: mark + 1}}); !later.IsAheadOf(tab.Frontier(index)) {
		t.Error("a later timeline is not ahead")
	}
	if apply(table.Resume{}); tab.StoreIsOld() {
		t.Error("the mark outlasts Resume")
	}
	if apply(table.SetCluster{ID: "recovered"}); tab.StoreIsOld() {
		t.Error("a recovery revives the mark")
	}
}

// The id is stored, and every later release must read it as a mark.
func TestGoldenMark(t *testing.T) {
	const golden = "old-store/00000000000000ab/1700000000"
	if id := table.MarkOld(0xab, 1700000000).ID; id != golden {
		t.Errorf("the mark is %q", id)
	}
}
