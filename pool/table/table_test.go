package table

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"dfs/internal/base/fields"
	"dfs/pool/slot"
	"dfs/tests/support/golden"
)

// script applies entries to a table with two copies, and with the disks 1 to 4 on a node each.
type script struct {
	Table
	t     testing.TB
	index uint64
}

// newScript makes segment 1 on the disks 1 and 2. Its slot 0 is live, 1 is dropped, and 2 and 3 are granted.
func newScript(t testing.TB) *script {
	s := &script{t: t}
	s.must(SetCluster{ID: "first"}, SetSettings{Copies: 2, HealAfterSeconds: 600})
	for id := slot.DiskID(1); id <= 4; id++ {
		node := fmt.Sprint("n", int(id))
		s.must(SetNode{node, node + ":1", id == 4}, SetDisk{ID: id, Node: node, Path: "/d", Blocks: 1000})
	}
	s.must(CreateSegment{8, 0, []slot.DiskID{1, 2}}, GrantSlots{1, 1, 4})
	if err := s.record(sampleEvents()); err != nil {
		t.Fatal(err)
	}
	return s
}

func sampleEvents() (e Events) {
	e.Adopt(slot.Ref{Segment: 1}, 64)
	e.Adopt(slot.Ref{Segment: 1, Slot: 1}, 10)
	e.Drop(slot.Ref{Segment: 1, Slot: 1}, 10)
	e.EndGrants(7, 8)
	e.AddZeros(5)
	e.AddZeros(-2)
	return e
}

func (s *script) record(e Events) error {
	d, err := s.Prepare(1, e)
	if s.index++; err == nil {
		d.Commit(s.index)
	}
	return err
}

// try also checks that a refusal changes nothing, and that no change reaches a clone.
func (s *script) try(c Change) error {
	s.t.Helper()
	clone, before := s.Clone(), s.AppendTo(nil)
	s.index++
	err := s.Apply(Entry{s.index, 1}, c)
	if !bytes.Equal(before, clone.AppendTo(nil)) || err != nil && !bytes.Equal(before, s.AppendTo(nil)) {
		s.t.Fatalf("%#v changed a clone, or changed the table despite: %v", c, err)
	}
	s.check()
	return err
}

// check compares the table with one that a replica would load.
func (s *script) check() {
	s.t.Helper()
	r := &fields.Reader{Rest: s.AppendTo(nil)}
	got := Read(r)
	if r.Bad || r.More() || !bytes.Equal(got.AppendTo(nil), s.AppendTo(nil)) ||
		!maps.Equal(got.DiskBlocks, s.DiskBlocks) ||
		!slices.Equal(got.OpenSegments, s.OpenSegments) || got.LiveBlocks != s.LiveBlocks ||
		got.DroppedBlocks != s.DroppedBlocks || !slices.Equal(got.revivals(), s.revivals()) {
		s.t.Fatalf("the table\n%+v\nloads as\n%+v", s.Table, got)
	}
}

func (s *script) must(changes ...Change) {
	s.t.Helper()
	for _, c := range changes {
		if err := s.try(c); err != nil {
			s.t.Fatalf("%#v: %v", c, err)
		}
	}
}

func (s *script) refuses(why string, changes ...Change) {
	s.t.Helper()
	for _, c := range changes {
		if s.try(c) == nil {
			s.t.Fatalf("%#v was applied, although %s", c, why)
		}
	}
}

func (s *script) name(segment slot.SegmentID, disk slot.DiskID) CopyName {
	n := CopyName{Disk: disk, Segment: segment}
	if seg := s.Segment(segment); seg != nil && seg.CopyOn(disk) >= 0 {
		n.ID = seg.Copies[seg.CopyOn(disk)].ID
	}
	return n
}

func TestOnlySurplusCopiesAreRemoved(t *testing.T) {
	s := newScript(t)
	first := s.name(1, 1)
	s.must(CloseSegment(1))
	s.refuses("the segment is closed and has a grant", AddCopy{1, 3, slot.Whole}, GrantSlots{2, 1, 1})
	s.EndWriter(s.index, 1)
	s.must(AddCopy{1, 3, slot.Whole})
	s.refuses("the new copy is pending", RemoveCopy(first))
	s.must(SetMissing{s.name(1, 3), slot.SetOf(1)})
	s.refuses("the new copy lacks a dropped slot", RemoveCopy(first), Forget{Disks: []slot.DiskID{1, 2}})
	s.must(SetMissing{s.name(1, 3), ""}, SetDisk{ID: 3, Node: "n2"})
	s.refuses("the other copies share a node", RemoveCopy(first))
	s.must(SetDisk{ID: 3, Node: "n3"}, RemoveCopy(first), EndDiscard{Disk: 1, Segment: 1})
	s.refuses("the data needs it", RemoveCopy(s.name(1, 2)), DiscardUnlisted(s.name(1, 2)), RemoveSegment(1),
		FreeSlots{1, slot.SetOf(0), 64, 0})
	s.refuses("the table is older than the disk", DiscardUnlisted{Disk: 4, Segment: 2},
		DiscardUnlisted{4, 1, slot.Whole, slot.Stamp{Index: 99}})
	if !slices.Equal(s.Discards, []CopyName{first}) {
		t.Errorf("the orders are %v", s.Discards)
	}
	s.must(AddCopy{1, 1, slot.Whole})
	s.refuses("it names the older copy", SetMissing{first, ""}, RemoveCopy(first))
}

func TestRecoveryDeletesNothingUntilResume(t *testing.T) {
	s := newScript(t)
	s.must(SetCluster{"second", 70}, SetCluster{"second", 80}, AddCopy{1, 3, slot.Whole})
	s.must(SetMissing{s.name(1, 3), ""})
	s.EndWriter(s.index, 1)
	deletions := []Change{FreeSlots{1, slot.SetOf(1), 10, 0}, RemoveCopy(s.name(1, 1)), DiscardUnlisted{Disk: 4, Segment: 2}}
	s.refuses("the cluster was recovered", append(deletions, GrantSlots{2, 1, 1})...)
	if s.NextSegment() != 70<<32|1 || s.Segment(1).Free != "" {
		t.Errorf("the next segment is %v after %+v", s.NextSegment(), s.Segment(1))
	}
	s.must(Resume{})
	if s.must(deletions...); s.Segment(1).Free != slot.Range(1, 8) {
		t.Errorf("slots have leaked: %+v", s.Segment(1))
	}
}

func TestRandomChangesKeepEveryAdoptedSlot(t *testing.T) {
	for seed := range uint64(40) {
		s, random := newScript(t), rand.New(rand.NewPCG(seed, 0))
		live := map[slot.Ref]bool{{Segment: 1}: true}
		disk := func() slot.DiskID { return 1 + slot.DiskID(random.IntN(4)) }
		for step := range uint64(400) {
			ref := slot.Ref{Segment: 1 + slot.SegmentID(random.IntN(4)), Slot: random.IntN(3)}
			id, name := ref.Segment, s.name(ref.Segment, disk())
			changes := []Change{CreateSegment{3, 0, []slot.DiskID{disk(), disk()}}, GrantSlots{step, id, 2}, CloseSegment(id),
				AddCopy{id, disk(), slot.Whole}, SetMissing{name, ""}, RemoveCopy(name), RemoveSegment(id), DiscardUnlisted(name),
				EndDiscard(name), FreeSlots{id, slot.SetOf(ref.Slot), 64, 0}, Forget{Disks: []slot.DiskID{disk()}}}
			_ = s.try(changes[random.IntN(len(changes)-1+int(step/300))]) // most are refused
			var e Events
			switch random.IntN(20) {
			case 0:
				s.EndWriter(s.index, 1)
			case 1:
				e.Drop(ref, 64)
				live[ref] = s.record(e) != nil
			default:
				if e.Adopt(ref, 64); s.record(e) == nil {
					live[ref] = true
				}
			}
			for ref, want := range live {
				if seg := s.Segment(ref.Segment); want && (seg == nil || !seg.IsLive(ref.Slot) || seg.Lacking(AnyCopy) != "") {
					t.Fatalf("seed %d, step %d: slot %v is lost: %+v", seed, step, ref, seg)
				}
			}
		}
	}
}

// everyChange has each kind once, in the order of their numbers.
func everyChange() []Change {
	name := CopyName{3, 1, slot.Whole, slot.Stamp{Timeline: 2, Index: 300}}
	return []Change{SetSettings{Copies: 3, HealAfterSeconds: 60}, SetNode{"n5", "n5:1", true}, SetDisk{5, "n5", "/e", 900, DiskFilling},
		CreateSegment{16, 0, []slot.DiskID{2, 5}}, GrantSlots{9, 2, 4}, FreeSlots{1, slot.SetOf(1), 10, 0}, CloseSegment(1),
		AddCopy{1, 3, slot.Whole}, SetMissing{name, slot.SetOf(9)}, RemoveCopy(name), RemoveSegment(2), DiscardUnlisted(name),
		EndDiscard(name),
		SetDiskState{1, DiskActive, DiskDraining}, Forget{[]slot.DiskID{4}, "n4", true}, EndForget(4),
		SetCluster{"second", 7}, Resume{}}
}

func TestGolden(t *testing.T) {
	encoded := Encode(everyChange()...)
	if got, err := Decode(encoded); err != nil || !reflect.DeepEqual(got, everyChange()) || len(got) != changeResume {
		t.Errorf("decoded %v: %v", got, err)
	}
	s := newScript(t)
	s.must(DiscardUnlisted{Disk: 3, Segment: 1}, Forget{Disks: []slot.DiskID{4}}, SetMissing{s.name(1, 2), slot.SetOf(0)})
	golden.Check(t, "changes.hex", encoded)
	golden.Check(t, "events.hex", sampleEvents())
	golden.Check(t, "table.hex", s.AppendTo(nil))
}

// Whatever a table accepts, it can be saved and loaded again.
func FuzzEntries(f *testing.F) {
	f.Add(Encode(everyChange()...), []byte(sampleEvents()))
	f.Add(Encode(everyParityChange()...), []byte(sampleEvents()))
	f.Add(Encode(slices.Concat([]Change{SetCluster{"second", 7}, Resume{}}, everyParityChange())...), []byte{})
	f.Add(Encode(revivedFree), []byte(revivalEvents()))
	f.Add(Encode(SetSettings(atHome), EndSwitch{}), []byte{})
	f.Fuzz(func(t *testing.T, encoded, events []byte) {
		s := newScript(t)
		changes, _ := Decode(seal(bytes.Clone(encoded[:max(0, len(encoded)-sumBytes)])))
		for _, c := range changes {
			_ = s.try(c)
		}
		_ = s.record(events)
		s.check()
	})
}

func FuzzRead(f *testing.F) {
	f.Add(newScript(f).AppendTo(nil))
	f.Add(sampleParityTable(f).AppendTo(nil))
	f.Add(revivedScript(f).AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := &fields.Reader{Rest: b}
		if table := Read(r); !r.Bad && !bytes.Equal(append(table.AppendTo(nil), r.Rest...), b) {
			t.Error("the table encodes to other bytes")
		}
	})
}
