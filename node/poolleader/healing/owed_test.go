package healing

import (
	"testing"

	"dfs/pool/slot"
	"dfs/pool/table"
)

func TestHealingIsOwedTheRoomOfItsMissingCopies(t *testing.T) {
	w := newWorld(t, 2, 1000, 1000, 1000)
	w.write(1400)
	w.broken[1] = Condition{}
	if plan := w.run(); len(plan.Owed) > 0 {
		t.Errorf("a silent node takes room: %+v", plan)
	}
	w.broken[1] = Condition{Gone: true}
	if plan := w.run(); plan.BlockedBlocks == 0 || plan.Owed[2]+plan.Owed[3] != w.DiskBlocks[1] {
		t.Errorf("%d blocks lack a copy: %+v", w.DiskBlocks[1], plan)
	}
	w.addDisk(1, 1000, table.DiskFilling)
	if plan := w.run(); len(plan.Owed) > 0 {
		t.Errorf("after healing: %+v", plan)
	}
}

func TestACopyThatItsDiskRefusesGoesToAnother(t *testing.T) {
	w := newWorld(t, 2, 1000, 1000, 1000)
	w.write(4)
	w.apply(table.SetMissing{Missing: slot.SetOf(2),
		Copy: table.CopyName{Disk: 1, Segment: 1, ID: w.Segments[0].Copies[0].ID}})
	w.broken[1] = Condition{Working: true, Readable: true, Checked: true, Overbooked: true}
	w.finish()
}
