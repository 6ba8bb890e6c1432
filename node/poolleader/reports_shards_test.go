package poolleader

import (
	"fmt"
	"slices"
	"testing"

	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// stripedPool has parity 1, and four working disks on a node each. Segment 1 has shards of width 2 on the disks 1 to 3.
func stripedPool() (*table.Table, reportSet) {
	s := &table.Segment{ID: 1, Slots: 2, Next: 2, LiveBlocks: 2}
	tab := &table.Table{Copies: 2, Parity: true, Created: 1, Segments: []*table.Segment{s}}
	r := newReportSet()
	for id := slot.DiskID(1); id <= 4; id++ {
		tab.Disks = append(tab.Disks, table.Disk{ID: id, Node: fmt.Sprint(int(id))})
		r.record(tab, reportOf(fmt.Sprint(int(id)), id, 0))
	}
	for index := range 3 {
		s.Copies = append(s.Copies, table.Copy{Disk: slot.DiskID(1 + index), Shard: slot.ShardOf(2, index)})
	}
	return tab, r
}

func TestAnUnlistedCopyIsTakenInAsTheShardThatItIs(t *testing.T) {
	for _, shard := range []slot.Shard{slot.Whole, slot.ShardOf(2, 1), slot.ShardOf(3, 0)} {
		tab, r := stripedPool()
		unlisted := table.CopyName{Disk: 1, Segment: 1, Shard: shard}
		wants := func(when string, want ...table.Change) {
			if got := r.unlistedChanges(tab, nameFromWire(nameToWire(unlisted)), 1); !slices.Equal(got, want) {
				t.Errorf("shard %v %s: %v", shard, when, got)
			}
		}
		takeIn := []table.Change{table.CloseSegment(1), table.AddCopy{Segment: 1, Disk: 1, Shard: shard}}
		wants("of a safe segment", table.DiscardUnlisted(unlisted))
		tab.Recovered = true
		wants("after a recovery", takeIn...)
		tab.Recovered = false
		tab.Segments[0].Copies[2].Missing = slot.SetOf(1)
		wants("of a segment without a spare shard", takeIn...)
		unlisted.Shard = slot.ShardOf(2, 0)
		wants("that is listed")
	}
}

func TestALateDiscardSparesWhatADecodeNeeds(t *testing.T) {
	for damaged, isSent := range []bool{true, true, false} {
		tab, r := stripedPool()
		tab.Discards = []table.CopyName{{Disk: 4, Segment: 1, Shard: slot.ShardOf(2, 1)}}
		for i := range damaged {
			tab.Segments[0].Copies[i].Missing = slot.SetOf(1)
		}
		var want []table.Change
		if !isSent {
			want = append(want, table.AddCopy{Segment: 1, Disk: 4, Shard: slot.ShardOf(2, 1)})
		}
		orders, changes := r.reply(tab, reportOf("4", 4, 0), 1).Discards, r.upkeep(tab)
		if isSent != (len(orders) == 1) || !slices.Equal(changes, want) {
			t.Errorf("with %d damaged shards, the orders are %v, and the changes %v", damaged, orders, changes)
		}
	}
}

func TestSafetyJudgesEachSlot(t *testing.T) {
	for name, test := range map[string]struct {
		missing [3]slot.Set
		want    report.Safety
	}{
		"complete":                {want: report.Safety{Survives: 1}},
		"different slots lacking": {[3]slot.Set{slot.SetOf(0), slot.SetOf(1)}, report.Safety{DegradedSegments: 1}},
		"one slot lacking twice": {[3]slot.Set{slot.SetOf(0), slot.SetOf(0)},
			report.Safety{DegradedSegments: 1, LostBytes: slot.BlockSize}},
	} {
		tab, r := stripedPool()
		for i, missing := range test.missing {
			tab.Segments[0].Copies[i].Missing = missing
		}
		if got, _ := r.safety(tab, nil); got != test.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
