package source

import (
	"testing"

	"dfs/blockstore"
	"dfs/pool/slot"
	"dfs/pool/table"
)

func TestKnownSlots(t *testing.T) {
	const live, dropped, free, granted, unused = 0, 1, 2, 3, 4
	store := &Store{State: blockstore.NewState()}
	tab := store.State.Pool()
	tab.Segments = []*table.Segment{{ID: 1, Next: unused, Dropped: slot.SetOf(dropped), Free: slot.SetOf(free),
		Granted: slot.SetOf(granted)}}
	for _, c := range []struct {
		slot.Ref
		recovered, want bool
	}{
		{Segment: 1, Slot: dropped, want: true},
		{Segment: 1, Slot: dropped, recovered: true, want: true},
		{Segment: 1, Slot: free, want: true},
		{Segment: 1, Slot: free, recovered: true},
		{Segment: 1, Slot: granted},
		{Segment: 1, Slot: unused},
		{Segment: 2, Slot: live},
	} {
		tab.Recovered = c.recovered
		file := &PooledFile{slots: []slot.Info{{Segment: 1, Slot: live}, {Ref: c.Ref}}}
		if got := store.Knows(file); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestLaterTimelineIsNewer(t *testing.T) {
	before, after := &Store{State: blockstore.NewState()}, &Store{State: blockstore.NewState()}
	before.Log.Kept.Index, after.Log.Kept.Index = 20, 10
	after.State.Pool().Timeline = 1
	if !after.isNewerThan(before) {
		t.Error("the longer log counts")
	}
}
