package healing

import (
	"slices"
	"testing"

	"dfs/pool/slot"
	"dfs/pool/table"
)

// step checks the next plan, and applies it.
func (w *world) step(want ...table.Change) Plan {
	w.t.Helper()
	plan := w.plan()
	if !slices.Equal(plan.Changes, want) {
		w.t.Fatalf("the plan is %#v, want %#v", plan.Changes, want)
	}
	w.apply(plan.Changes...)
	return plan
}

func TestTheExampleOfThePackageComment(t *testing.T) {
	const a, b, c slot.DiskID = 1, 2, 3
	w := newWorld(t, 2, 1000, 1000, 1000)
	id := w.NextSegment()
	w.apply(table.CreateSegment{Slots: 8, Disks: []slot.DiskID{a, b}}, table.GrantSlots{Segment: id, Count: 1})
	copyOn := func(disk slot.DiskID) table.CopyName {
		s := w.Segment(id)
		return table.CopyName{Disk: disk, Segment: id, ID: s.Copies[s.CopyOn(disk)].ID}
	}

	w.broken[a] = Condition{}
	w.step()

	w.broken[a] = Condition{Gone: true}
	if plan := w.step(table.CloseSegment(id)); !plan.Recall[id] {
		t.Fatal("the grant is not recalled")
	}

	var events table.Events
	events.Adopt(slot.Ref{Segment: id}, slot.PieceBlocks)
	events.EndGrants(0, 0)
	draft, err := w.Prepare(1, events)
	if err != nil {
		t.Fatal(err)
	}
	draft.Commit(w.index)
	w.step(table.AddCopy{Segment: id, Disk: c})
	w.step()

	w.apply(table.SetMissing{Copy: copyOn(c)})
	w.step(table.RemoveCopy(copyOn(a)), table.SetDiskState{Disk: a, From: table.DiskActive, To: table.DiskFilling})
	if plan := w.step(); plan.Unfinished > 0 {
		t.Errorf("the segment is not settled: %+v", plan)
	}
}
