package fsck

import (
	"slices"

	"dfs/internal/pool/slot"
)

// repairsMax bounds Report.Repairs.
const repairsMax = 8192

// Action is what a Repair does. The numbers travel in RPCs.
type Action uint8

// The actions. A lost inode is one whose block is absent, unreadable or not an inode.
const (
	RemoveName  Action = iota + 1 // remove Name from Dir, where it leads to the lost inode Ino
	Salvage                       // free the lost inode Ino, and keep its data as a file in lost+found
	Reattach                      // give Ino, which has no name, one in lost+found, and add Links to its link count
	AdjustLinks                   // add Links to the link count of Ino
	ReplaceNULs                   // put "?" for each NUL in Ino's attribute Name, or in its target if Name is ""
	DropSlot                      // drop Slot, which is live although its owner Ino does not point to it
	PunchLost                     // turn the blocks of Slot, which no pool disk has, into holes of Ino

	ChargeBlocks // add Links blocks to the use of the quota of Ino
	ChargeFiles  // add Links files to the use of the quota of Ino
	DeclareQuota // enter Ino into the table of quotas as its inode has it

	ClearPointers // turn the blocks behind the damaged pointers of Ino into holes
	AdjustZeros   // add Links blocks to the pool's count of allocated zeros
	MoveCharge    // charge Ino to the quota around Dir, where it has Name
)

// Repair is one change that removes a problem. It stays right while the file system is in use, as long as no other
// repair runs: ordinary operations change a link count and the names together, and cannot reach a lost inode.
type Repair struct {
	Action     Action
	Ino        uint64
	Dir        uint64
	Name       string
	Links      int64
	Unreadable bool      // the block of Ino does not fit its checksum
	Slot       slot.Info // for dfs's own use
}

// repairPlan collects repairs by action.
type repairPlan struct {
	lists  [MoveCharge + 1][]Repair
	unsafe bool // the file system has formats that this binary cannot judge
}

func (p *repairPlan) full(a Action) bool { return len(p.lists[a]) >= repairsMax }

func (p *repairPlan) add(r Repair) {
	if !p.full(r.Action) {
		p.lists[r.Action] = append(p.lists[r.Action], r)
	}
}

// next returns the repairs that are due first. Links are repaired only when no inode is lost, because the children of a
// directory that turns out to be readable would get a second name. No inode is salvaged before all its names are gone.
func (p *repairPlan) next() []Repair {
	if p.unsafe {
		return nil
	}
	list := slices.Concat(p.lists[RemoveName], p.lists[Salvage])
	if len(list) == 0 {
		list = slices.Concat(p.lists[AdjustLinks], p.lists[Reattach], p.lists[ReplaceNULs], p.lists[DropSlot], p.lists[PunchLost],
			p.lists[ChargeBlocks], p.lists[ChargeFiles], p.lists[DeclareQuota], p.lists[ClearPointers], p.lists[AdjustZeros],
			p.lists[MoveCharge])
	}
	return list[:min(len(list), repairsMax)]
}
