package touched

import "testing"

func TestEachReaderSeesAChangeOnce(t *testing.T) {
	var tracker Tracker
	all, first := tracker.Since(0)
	if !all.Has(1 << 40) {
		t.Error("a first reader may skip a vdisk")
	}
	tracker.Note(3*GroupSize + 1)
	_, second := tracker.Since(0)
	tracker.Note(7 * GroupSize)
	both, later := tracker.Since(first)
	if next, _ := both.Next(4 * GroupSize); !both.Has(3*GroupSize) || next != 7*GroupSize {
		t.Errorf("the first reader gets %v", both)
	}
	if one, _ := tracker.Since(second); one.Has(3*GroupSize+1) || !one.Has(7*GroupSize) {
		t.Errorf("the second reader gets %v", one)
	}
	none, _ := tracker.Since(later)
	if next, ok := none.Next(0); ok {
		t.Errorf("vdisk %d is reported again", next)
	}
}

func TestAFullTrackerNamesAllVDisks(t *testing.T) {
	var tracker Tracker
	_, before := tracker.Since(0)
	for group := range uint64(groupsMax + 1) {
		tracker.Note(group * GroupSize)
	}
	changed, after := tracker.Since(before)
	if !changed.Has(0) || len(tracker.last) > groupsMax {
		t.Errorf("it has %d groups, and reports the first: %v", len(tracker.last), changed.Has(0))
	}
	if changed, _ = tracker.Since(after); changed.Has(0) {
		t.Error("it goes on naming all vdisks")
	}
}
