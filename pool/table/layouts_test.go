package table

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"dfs/internal/base/fields"
	"dfs/pool/slot"
	"dfs/tests/support/golden"
)

const parityDisks = 7

var parityOne = Settings{Copies: 2, HealAfterSeconds: 600, Parity: true}

// newParityScript is newScript with parity 1, more disks on a node each, and segment 1 sealed.
func newParityScript(t testing.TB) *script {
	s := newScript(t)
	for id := slot.DiskID(5); id <= parityDisks; id++ {
		node := fmt.Sprint("n", int(id))
		s.must(SetNode{node, node + ":1", true}, SetDisk{ID: id, Node: node, Path: "/d", Blocks: 1000})
	}
	s.must(SetSettings(parityOne), CloseSegment(1))
	s.EndWriter(s.index, 1)
	return s
}

func disks(ids ...slot.DiskID) []slot.DiskID { return ids }

// shard returns the name of the newest copy of a shard of segment 1.
func (s *script) shard(width, index int) (name CopyName) {
	for _, c := range s.Segment(1).Copies {
		if c.Shard == slot.ShardOf(width, index) {
			name = s.Segment(1).NameOf(c)
		}
	}
	return name
}

func (s *script) complete(width int, indexes ...int) {
	s.t.Helper()
	for _, index := range indexes {
		s.must(SetMissing{s.shard(width, index), ""})
	}
}

// newConverted has segment 1 in two data shards and one of parity, on the disks 1 to 3.
func newConverted(t testing.TB) *script {
	s := newParityScript(t)
	s.must(AddLayout{1, 2, disks(1, 2, 3)})
	s.complete(2, 0, 1, 2)
	s.must(RemoveLayout{1, 1})
	return s
}

func TestALayoutGoesOnlyIfAnotherIsAsSafe(t *testing.T) {
	s := newParityScript(t)
	old := []CopyName{s.name(1, 1), s.name(1, 2)}
	removals := []Change{RemoveLayout{1, 1}, RemoveCopy(old[0]), RemoveCopy(old[1])}
	s.refuses("it is the only layout", removals...)
	s.must(AddLayout{1, 2, disks(1, 2, 3)})
	s.refuses("the new shards are pending", removals...)
	s.complete(2, 0, 1)
	s.refuses("the new layout has no spare shard yet", removals...)
	s.must(SetMissing{s.shard(2, 2), slot.SetOf(1)})
	s.refuses("the parity lacks a dropped slot", removals...)
	s.complete(2, 2)
	s.must(SetDisk{ID: 3, Node: "n2"})
	s.refuses("two shards share a node", removals...)
	s.must(SetDisk{ID: 3, Node: "n3"}, SetCluster{"second", 7})
	s.refuses("the cluster was recovered", removals...)
	s.must(Resume{}, RemoveLayout{1, 1})
	if !slices.Equal(s.Discards, old) {
		t.Errorf("the orders are %v, want %v", s.Discards, old)
	}
	s.refuses("it is the only layout", RemoveLayout{1, 2}, RemoveCopy(s.shard(2, 2)), DiscardUnlisted(s.shard(2, 0)))
}

func TestADegradedSegmentMayChangeItsLayout(t *testing.T) {
	s := newParityScript(t)
	s.must(Forget{Disks: disks(2)}, AddLayout{1, 3, disks(3, 4, 5, 6)})
	s.complete(3, 0, 3)
	s.must(SetMissing{s.name(1, 1), slot.SetOf(0)})
	s.refuses("no layout has enough complete shards", RemoveLayout{1, 1}, RemoveLayout{1, 3})
	s.must(SetMissing{s.name(1, 1), ""})
	cancelled := s.Clone()
	if err := cancelled.Apply(Entry{Index: s.index + 1}, RemoveLayout{1, 3}); err != nil || len(cancelled.Discards) != 4 {
		t.Errorf("cancelling has left the orders %v: %v", cancelled.Discards, err)
	}
	s.complete(3, 1)
	s.must(RemoveLayout{1, 1})
}

func TestTwinsCountOnce(t *testing.T) {
	s := newConverted(t)
	original := s.shard(2, 0)
	s.must(AddCopy{1, 4, original.Shard})
	s.refuses("the twin is pending", RemoveCopy(original))
	s.complete(2, 0)
	s.refuses("a twin replaces no other shard", RemoveCopy(s.shard(2, 1)), RemoveCopy(s.shard(2, 2)),
		Forget{Disks: disks(2, 3)})
	s.must(SetDisk{ID: 4, Node: "n2"})
	s.refuses("the twin shares a node with another shard", RemoveCopy(original))
	s.must(SetDisk{ID: 4, Node: "n4"}, RemoveCopy(original))
}

func TestShardsOfDifferentWidthsDoNotAddUp(t *testing.T) {
	s := newConverted(t)
	s.must(AddLayout{1, 3, disks(4, 5, 6, 7)})
	s.complete(3, 1, 2)
	s.refuses("one shard of width 2 and two of width 3 would stay", Forget{Disks: disks(2, 3)})
	s.complete(3, 3)
	s.must(Forget{Disks: disks(2, 3)})
}

func TestGrantedSlotsKeepEnoughShards(t *testing.T) {
	s := newParityScript(t)
	s.refuses("the layout has no spare shard", CreateSegment{8, 2, disks(3, 4)})
	s.refuses("the layout has too many shards", CreateSegment{8, 2, disks(3, 4, 5, 6, 7)})
	s.refuses("two shards share a node", CreateSegment{8, 2, disks(3, 4, 4)})
	s.must(CreateSegment{8, 2, disks(3, 4, 5)}, GrantSlots{2, 2, 4})
	s.refuses("the segment takes writes", AddLayout{2, 1, disks(1, 2)}, AddCopy{2, 6, slot.ShardOf(2, 3)})
	s.refuses("a writer may adopt what only one shard would hold", Forget{Disks: disks(3, 4)})
	s.must(Forget{Disks: disks(3)})
	s.refuses("the layout has no spare shard", GrantSlots{3, 2, 1})
}

func TestALayoutIsAddedWholeOrNotAtAll(t *testing.T) {
	s := newConverted(t)
	s.refuses("a disk is unknown", AddLayout{1, 3, disks(1, 2, 3, 99)})
	s.refuses("two shards share a node", AddLayout{1, 3, disks(1, 2, 3, 3)})
	s.refuses("it has no spare shard", AddLayout{1, 3, disks(1, 2, 3)}, AddLayout{1, 1, disks(1)})
	s.refuses("it has too many shards", AddLayout{1, 3, disks(1, 2, 3, 4, 5, 6)})
	s.refuses("the segment has that width", AddLayout{1, 2, disks(4, 5, 6)})
	s.must(AddLayout{1, 1, disks(1, 4)})
	if len(s.Discards) != 1 || s.Discards[0].Disk != 2 || len(s.Segment(1).Copies) != 5 {
		t.Errorf("the orders are %v, and the copies %v", s.Discards, s.Segment(1).Copies)
	}
}

func TestAnOrderNamesItsShard(t *testing.T) {
	s := newConverted(t)
	unlisted := CopyName{Disk: 1, Segment: 1, Shard: slot.ShardOf(2, 1)}
	s.must(DiscardUnlisted(unlisted), EndDiscard{Disk: 1, Segment: 1, ID: slot.Stamp{Index: s.index}},
		AddCopy{1, 1, slot.ShardOf(3, 1)})
	if got := s.DiscardsOn(1); !slices.Equal(got, []CopyName{unlisted}) {
		t.Errorf("the orders are %v", got)
	}
	s.must(Forget{Disks: disks(3)})
	s.refuses("the segment is short of a shard", DiscardUnlisted{Disk: 4, Segment: 1, Shard: slot.ShardOf(2, 2)})
}

func TestLackingJudgesEachSlot(t *testing.T) {
	s := newConverted(t)
	s.must(SetMissing{s.shard(2, 0), slot.SetOf(0)}, SetMissing{s.shard(2, 1), slot.SetOf(1)})
	if lacking := s.Segment(1).Lacking(AnyCopy); lacking != "" {
		t.Errorf("each slot has two shards, but %08b are lacking", []byte(lacking))
	}
	s.must(SetMissing{s.shard(2, 2), slot.SetOf(1)}, AddCopy{1, 4, slot.ShardOf(2, 3)})
	if lacking := s.Segment(1).Lacking(AnyCopy); lacking != slot.SetOf(1) {
		t.Errorf("slot 1 has one shard and a pending one, but %08b are lacking", []byte(lacking))
	}
}

func TestALateWideningOverrulesNoSettings(t *testing.T) {
	s := newParityScript(t)
	s.refuses("parity is at most 2", SetSettings{Copies: 4, Parity: true})
	s.must(SetWidening{true, parityOne}, SetSettings{Copies: 2})
	s.refuses("the pool keeps copies now", SetWidening{true, parityOne}, SetWidening{true, s.Settings})
	if s.Widening {
		t.Error("the widening has outlived parity")
	}
}

// mostSpread tries each subset of the copies. It returns the size of the largest with different shards and nodes.
func mostSpread(t *Table, chosen, rest []Copy) int {
	if len(rest) == 0 {
		return len(chosen)
	}
	most := mostSpread(t, chosen, rest[1:])
	clashes := func(c Copy) bool {
		a, _ := t.Disk(c.Disk)
		b, _ := t.Disk(rest[0].Disk)
		return a.Node == b.Node || c.Shard == rest[0].Shard && c.Shard != slot.Whole
	}
	if !slices.ContainsFunc(chosen, clashes) {
		most = max(most, mostSpread(t, append(slices.Clip(chosen), rest[0]), rest[1:]))
	}
	return most
}

func TestSpreadIsTheLargest(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 2000 {
		tab, s, width := &Table{}, &Segment{}, 1+random.IntN(slot.WidthMax)
		for id := range slot.DiskID(random.IntN(11)) {
			tab.Disks = append(tab.Disks, Disk{ID: id, Node: fmt.Sprint(random.IntN(6))})
			s.Copies = append(s.Copies, Copy{Disk: id, Shard: slot.ShardOf(width, random.IntN(width+slot.ParityMax))})
		}
		got := tab.Spread(s, width, AnyCopy)
		if want := mostSpread(tab, nil, s.Copies); len(got) != want || mostSpread(tab, nil, got) != want {
			t.Fatalf("%v on %v spread as %v, want %d", s.Copies, tab.Disks, got, want)
		}
	}
}

// survives is SpareShards for the complete copies of segment 1, by brute force.
func (s *script) survives() int {
	spare := NoLayout
	for width := 1; width <= slot.WidthMax; width++ {
		isOther := func(c Copy) bool { return c.Shard.Width() != width || !c.Complete() }
		spare = max(spare, mostSpread(&s.Table, nil, slices.DeleteFunc(slices.Clone(s.Segment(1).Copies), isOther))-width)
	}
	return spare
}

// randomChange returns a change of segment 1's copies, or of their surroundings.
func (s *script) randomChange(random *rand.Rand) Change {
	copies, width := s.Segment(1).Copies, 1+random.IntN(slot.WidthMax)
	name := s.Segment(1).NameOf(copies[random.IntN(len(copies))])
	var order []slot.DiskID
	for _, i := range random.Perm(parityDisks) {
		order = append(order, slot.DiskID(1+i))
	}
	shard := slot.ShardOf(name.Shard.Width(), random.IntN(name.Shard.Width()+slot.ParityMax))
	changes := []Change{
		AddLayout{1, width, order[:width+random.IntN(3)]}, AddCopy{1, order[0], shard},
		RemoveLayout{1, width}, RemoveCopy(name), DiscardUnlisted{Disk: order[0], Segment: 1, Shard: shard},
		SetMissing{name, slot.SetOf(random.IntN(6))}, SetDisk{ID: order[0], Node: fmt.Sprint("n", int(order[1]))},
		SetSettings{Copies: 2 + random.IntN(2), Parity: true},
	}
	if i := random.IntN(2 * len(changes)); i < len(changes) {
		return changes[i]
	}
	return SetMissing{name, ""}
}

func TestRandomRemovalsKeepASafeLayout(t *testing.T) {
	removals := map[reflect.Type]int{}
	for seed := range uint64(40) {
		s, random := newConverted(t), rand.New(rand.NewPCG(seed, 0))
		for step := range 300 {
			change, before, copies := s.randomChange(random), s.survives(), len(s.Segment(1).Copies)
			_ = s.try(change) // many are refused
			if len(s.Segment(1).Copies) < copies {
				removals[reflect.TypeOf(change)]++
				if after := s.survives(); after < 0 || after < min(before, s.Spare()) {
					t.Fatalf("seed %d, step %d: %#v leaves %d spare shards of %d", seed, step, change, after, before)
				}
			}
			for _, order := range s.Discards {
				if s.Segment(1).Find(order.Disk, order.Shard) >= 0 {
					t.Fatalf("seed %d, step %d: the listed copy %v is to be discarded", seed, step, order)
				}
			}
		}
	}
	if removals[reflect.TypeFor[RemoveLayout]()] < 20 || removals[reflect.TypeFor[RemoveCopy]()] < 20 {
		t.Errorf("too few removals were tried: %v", removals)
	}
}

// everyParityChange has each kind that only parity uses, and each older kind that can name a shard or parity.
func everyParityChange() []Change {
	name := CopyName{3, 1, slot.ShardOf(4, 5), slot.Stamp{Timeline: 2, Index: 300}}
	return []Change{SetSettings(parityOne), CreateSegment{16, 2, disks(1, 2, 3)}, AddCopy{1, 3, name.Shard},
		AddLayout{1, 3, disks(4, 3, 2, 1)}, RemoveLayout{1, 1}, SetWidening{true, parityOne},
		SetMissing{name, slot.SetOf(9)}, RemoveCopy(name), DiscardUnlisted(name), EndDiscard(name)}
}

// sampleParityTable has a shard in each state, and an order to discard one.
func sampleParityTable(t testing.TB) *Table {
	s := newConverted(t)
	s.must(DiscardUnlisted{Disk: 4, Segment: 1, Shard: slot.ShardOf(3, 4)}, AddCopy{1, 5, slot.ShardOf(2, 3)},
		SetMissing{s.shard(2, 0), slot.SetOf(1)}, SetMissing{s.shard(2, 1), slot.Range(0, 8)}, SetWidening{true, parityOne})
	return &s.Table
}

func TestGoldenParity(t *testing.T) {
	encoded := Encode(everyParityChange()...)
	if got, err := Decode(encoded); err != nil || !reflect.DeepEqual(got, everyParityChange()) {
		t.Errorf("decoded %v: %v", got, err)
	}
	golden.Check(t, "changes-parity.hex", encoded)

	want := sampleParityTable(t)
	golden.Check(t, "table-parity.hex", want.AppendTo(nil))
	got := Read(&fields.Reader{Rest: want.AppendTo(nil)})
	if !reflect.DeepEqual(got.Segments, want.Segments) || !slices.Equal(got.Discards, want.Discards) ||
		got.Settings != parityOne || !got.Widening {
		t.Errorf("the table\n%+v\nloads as\n%+v", want, got)
	}
}

func TestChangesOfUnknownLayoutsAreMalformed(t *testing.T) {
	for _, c := range []Change{AddCopy{1, 1, slot.ShardOf(2, 4)}, RemoveCopy{Shard: slot.ShardOf(5, 0)},
		AddLayout{1, 0, disks(1, 2)}, RemoveLayout{1, slot.WidthMax + 1}, CreateSegment{8, slot.WidthMax + 1, nil}} {
		if _, err := Decode(Encode(c)); err == nil {
			t.Errorf("%#v was decoded", c)
		}
	}
}

func TestAnEmptyShardTakesNoBitmap(t *testing.T) {
	encode := func(shard slot.Shard, missing slot.Set) []byte {
		s := &Segment{Slots: slot.PerSegment, Next: slot.PerSegment, Free: slot.SetOf(3),
			Copies: []Copy{{Shard: shard, Missing: missing}}}
		encoded := s.AppendTo(nil)
		if got := ReadSegment(&fields.Reader{Rest: encoded}); !reflect.DeepEqual(got, s) {
			t.Errorf("%+v loads as %+v", s, got)
		}
		return encoded
	}
	held, shard := slot.Range(0, slot.PerSegment).Minus(slot.SetOf(3)), slot.ShardOf(2, 1)
	if empty, complete := encode(shard, held), encode(shard, ""); len(empty) != len(complete) {
		t.Errorf("an empty shard takes %d bytes, and a complete one %d", len(empty), len(complete))
	}
	if !bytes.HasSuffix(encode(slot.Whole, held), []byte(held)) {
		t.Error("an empty whole copy has a form that releases without parity refuse")
	}
}

func TestASegmentHasOneEncoding(t *testing.T) {
	withCopy := func(next int, state uint64, missing slot.Set) []byte {
		b := (&Segment{Slots: 8, Next: next, Copies: []Copy{{Shard: slot.ShardOf(2, 1)}}}).AppendTo(nil)
		return fields.AppendString(fields.Append(b[:len(b)-2], state), string(missing))
	}
	for name, b := range map[string][]byte{
		"the long form of an empty shard":    withCopy(2, 0, slot.Range(0, 2)),
		"the short form in an empty segment": withCopy(0, copyEmpty, ""),
		"both forms":                         withCopy(2, copyEmpty, slot.Range(0, 2)),
	} {
		r := &fields.Reader{Rest: b}
		if s := ReadSegment(r); !r.Bad {
			t.Errorf("%s loads as %+v", name, s)
		}
	}
}

func TestAShardThatLacksOneSlotIsStillASpare(t *testing.T) {
	s := newConverted(t)
	s.must(AddLayout{1, 1, disks(4, 5)}, SetMissing{s.shard(2, 2), slot.SetOf(1)})
	s.must(SetMissing{s.name(1, 4), ""})
	s.refuses("one copy cannot replace a layout with a spare for most slots", RemoveLayout{1, 2})
	s.must(SetMissing{s.name(1, 5), ""}, RemoveLayout{1, 2})
}
