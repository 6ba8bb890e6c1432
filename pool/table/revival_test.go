package table

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
	"dfs/tests/support/golden"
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
	s.must(FreeSlots{1, slot.SetOf(1), 10, 0})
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

// revivalEvents revive newScript's dropped slot, and drop it again.
func revivalEvents() (e Events) {
	e.Revive(droppedSlot, 10)
	e.Drop(droppedSlot, 10)
	return e
}

func revivedScript(t testing.TB) *script {
	s := newScript(t)
	if err := s.record(revivalEvents()); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestARevivalVoidsAFreeThatIsUnderWay(t *testing.T) {
	s := newScript(t)
	freeNow := func() FreeSlots { return FreeSlots{1, slot.SetOf(1), 10, s.Segment(1).Revived} }
	for range 2 {
		underWay := freeNow()
		if err := s.record(revivalEvents()); err != nil {
			t.Fatal(err)
		}
		s.refuses("the slot was revived meanwhile", underWay)
	}
	free := freeNow()
	s.must(CloseSegment(1), free)
}

// A free that is applied names only slots that have been dropped ever since it was proposed.
func TestRandomRevivalsAndLateFrees(t *testing.T) {
	const slots, blocks = 8, 3
	type proposal struct {
		FreeSlots
		at uint64
	}
	var applied, voided int
	for seed := range uint64(40) {
		s, random := newScript(t), rand.New(rand.NewPCG(seed, 0))
		s.must(CreateSegment{slots, 0, []slot.DiskID{3, 4}}, GrantSlots{2, 2, slots})
		var inFlight []proposal
		var lastLive [slots]uint64 // log indexes
		for range 200 {
			var e Events
			ref, before := slot.Ref{Segment: 2, Slot: random.IntN(slots)}, s.Segment(2)
			switch choice := random.IntN(8); {
			case before.Granted.Has(ref.Slot):
				e.Adopt(ref, blocks)
			case choice < 3:
				e.Drop(ref, blocks)
			case choice < 5:
				e.Revive(ref, blocks)
			case choice < 7 && before.Dropped.Has(ref.Slot):
				inFlight = append(inFlight, proposal{FreeSlots{2, slot.SetOf(ref.Slot), blocks, before.Revived}, s.index})
			case len(inFlight) > 0:
				p, n := inFlight[0], inFlight[0].Slots.End()-1
				inFlight = inFlight[1:]
				switch err := s.try(p.FreeSlots); {
				case err == nil && lastLive[n] > p.at:
					t.Fatalf("seed %d: %+v was applied, although the slot was live at index %d", seed, p, lastLive[n])
				case err == nil:
					applied++
				case before.Dropped.Has(n):
					voided++
				}
			}
			if err := s.record(e); err != nil && !before.Free.Has(ref.Slot) {
				t.Fatalf("seed %d: %v", seed, err)
			}
			s.check()
			now := s.Segment(2)
			live := now.Held().Minus(now.Dropped)
			for n := range live.All() {
				lastLive[n] = s.index
			}
			if int(now.LiveBlocks) != live.Count()*blocks || int(now.DroppedBlocks) != now.Dropped.Count()*blocks ||
				before.Free.Minus(now.Free) != "" {
				t.Fatalf("seed %d: %+v became %+v", seed, before, now)
			}
		}
	}
	if applied == 0 || voided == 0 {
		t.Errorf("%d frees were applied, and %d voided", applied, voided)
	}
}

var revivedFree = FreeSlots{Segment: 1, Slots: slot.SetOf(1), Blocks: 10, Revived: 300}

func TestRevivalGolden(t *testing.T) {
	encoded := Encode(revivedFree)
	if got, err := Decode(encoded); err != nil || !reflect.DeepEqual(got, []Change{revivedFree}) {
		t.Errorf("decoded %v: %v", got, err)
	}
	s := revivedScript(t)
	s.check()
	golden.Check(t, "changes-revival.hex", encoded)
	golden.Check(t, "events-revival.hex", revivalEvents())
	golden.Check(t, "table-revival.hex", s.AppendTo(nil))

	unrevived := *s.Segment(1)
	unrevived.Revived = 0
	if !bytes.Equal(s.Segment(1).AppendTo(nil), unrevived.AppendTo(nil)) {
		t.Error("a revival changes the form in which released storage nodes get a segment")
	}
}
