package table

import (
	"bytes"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/pool/slot"
)

// The slots of newScript.
var liveSlot, droppedSlot = slot.Ref{Segment: 1}, slot.Ref{Segment: 1, Slot: 1}

func TestRevivalMovesTheBlocksOnce(t *testing.T) {
	s := newScript(t)
	var e Events
	e.Revive(droppedSlot, 10)
	e.Drop(liveSlot, 64)
	for range 2 {
		if err := s.record(e); err != nil {
			t.Fatal(err)
		}
		s.check()
		if seg := s.Segment(1); !seg.IsLive(1) || seg.Dropped != slot.SetOf(0) || s.LiveBlocks != 10 || s.DroppedBlocks != 64 {
			t.Fatalf("the revival left %+v", seg)
		}
	}
}

func TestOnlyASlotWithDataIsRevived(t *testing.T) {
	s := newScript(t)
	s.must(FreeSlots{1, slot.SetOf(1), 10})
	before := s.AppendTo(nil)
	for state, ref := range map[string]slot.Ref{"free": droppedSlot, "granted": {Segment: 1, Slot: 2},
		"unused": {Segment: 1, Slot: 5}, "in no segment": {Segment: 9}} {
		var e Events
		e.Drop(liveSlot, 64)
		e.Revive(ref, 10)
		if err := s.record(e); !errors.Is(err, errors.KindNoReserve) || !bytes.Equal(before, s.AppendTo(nil)) {
			t.Errorf("the revival of a slot that is %s gave %v, and left %+v", state, err, s.Segment(1))
		}
	}
}
