package table

import (
	"reflect"
	"testing"

	"dfs/internal/base/fields"
	"dfs/tests/support/golden"
)

var atHome = Settings{Copies: 2, HealAfterSeconds: 600, Parity: true, Home: "n1", MirroredStore: "n1"}

// newCrowded is newConverted with the disks 1 to 3 on node n1.
func newCrowded(t *testing.T) *script {
	s := newConverted(t)
	s.must(SetDisk{ID: 2, Node: "n1"}, SetDisk{ID: 3, Node: "n1"})
	return s
}

// beginTwoCopies adds whole copies on the disks 1 and 4, and completes the second.
func (s *script) beginTwoCopies() (pending CopyName) {
	s.must(AddLayout{1, 1, disks(1, 4)})
	s.complete(1, 0)
	return s.Segment(1).NameOf(s.Segment(1).Copies[3])
}

func TestNoRemovalExposesASegmentToADeadDisk(t *testing.T) {
	s := newCrowded(t)
	s.must(SetSettings(atHome), EndSwitch{}, SetSettings(parityOne))
	pending := s.beginTwoCopies()
	s.refuses("one copy would be left", RemoveLayout{1, 2}, RemoveCopy(s.shard(2, 2)))
	s.must(SetSettings(atHome))
	s.refuses("one copy would be left", RemoveLayout{1, 2}, RemoveCopy(s.shard(2, 2)))
	s.must(SetSettings(parityOne), SetMissing{Copy: pending})
	s.refuses("the old layout is still there", EndSwitch{})
	s.must(RemoveLayout{1, 2}, EndSwitch{})
}

// A released member accepts this removal, so a refusal would make the replicas differ.
func TestATableThatNeverHadAHomeKeepsTheReleasedRule(t *testing.T) {
	s := newCrowded(t)
	s.beginTwoCopies()
	s.must(RemoveLayout{1, 2})
}

func TestOnlyTheHomeNodeTakesWrites(t *testing.T) {
	s := newCrowded(t)
	inOneBox, inTwoBoxes := CreateSegment{8, 2, disks(1, 2, 3)}, CreateSegment{8, 1, disks(1, 4)}
	s.refuses("the disks share a node", inOneBox)
	s.must(inTwoBoxes, SetSettings(atHome), inOneBox, GrantSlots{5, 3, 1})
	s.refuses("disk 4 is outside the home node", inTwoBoxes, GrantSlots{6, 2, 1}, EndSwitch{})
	s.refuses("two shards share a disk", CreateSegment{8, 2, disks(1, 2, 2)})
	s.must(SetSettings(parityOne))
	s.refuses("the disks share a node", GrantSlots{6, 3, 1})
}

func TestGoldenHome(t *testing.T) {
	changes := []Change{SetSettings(atHome), SetWidening{true, atHome}, EndSwitch{}}
	if got, err := Decode(Encode(changes...)); err != nil || !reflect.DeepEqual(got, changes) {
		t.Errorf("decoded %v: %v", got, err)
	}
	golden.Check(t, "changes-home.hex", Encode(changes...))

	s := newCrowded(t)
	s.must(SetSettings(atHome))
	golden.Check(t, "table-home.hex", s.AppendTo(nil))
	if got := Read(&fields.Reader{Rest: s.AppendTo(nil)}); got.Settings != atHome || !got.HadHome || !got.Switching {
		t.Errorf("the table loads as %+v", got)
	}
}
