package fsck

import (
	"dfs/pool/slot"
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

	RewriteSuper    // write a valid superblock
	CorrectInode    // make the fields of Ino agree with each other and with its blocks, and rebuild a directory's buckets
	RebuildDir      // make a new inode for the lost directory Ino, with the names in its blocks
	CorrectPointers // undo flipped bits in Page of the map of Ino
	CorrectEntry    // make Name in Dir, which leads to LeadsTo, a name of Ino with the right type and ".."
	DetachName      // remove Name from Dir, where it wrongly leads to Ino
	CorrectOrphans  // clear the invalid slots in Page of Writer's orphan list, and those of Ino
	ListOrphan      // put Ino, which is unlinked or being truncated, on an orphan list
	AdjustUsed      // add Links to the state machine's count of present blocks
	AcceptHoles     // recount the blocks of Ino, some of which have vanished
	ForgetSlot      // move what is readable of Slot, which a recovered pool has never given to Ino, to the store
	ZeroPastEnd     // zero the unreadable block number Page, which lies past the end of Ino

	actionsEnd
)

// Repair is one change that removes a problem. It stays right while the file system is in use, as long as no other
// repair runs: ordinary operations change a link count and the names together, and cannot reach a lost inode.
type Repair struct {
	Action     Action
	Ino        uint64
	Dir        uint64
	Name       string
	Links      int64
	Unreadable bool // the block of Ino does not fit its checksum
	Slot       slot.Info

	Type         uint32 // the S_IFMT bits in the entries of Ino; 0: it has none
	Unlinked     bool   // Ino has no name, and is listed as unlinked
	LeadsTo      uint64
	Writer, Page uint64
}

// ZeroesUnreadableData reports whether the repair lets a part of a file read as zeros that gives an error so far.
func (r Repair) ZeroesUnreadableData() bool {
	return r.Action == PunchLost || r.Action == ForgetSlot || r.Action == ClearPointers
}

// repairPlan collects repairs by action.
type repairPlan struct {
	lists  [actionsEnd][]Repair
	unsafe bool // the file system has formats that this binary cannot judge
}

func (p *repairPlan) full(a Action) bool { return len(p.lists[a]) >= repairsMax }

func (p *repairPlan) add(r Repair) {
	if !p.full(r.Action) {
		p.lists[r.Action] = append(p.lists[r.Action], r)
	}
}

// next returns the repairs of the first stage that has any. Each stage relies on what the earlier ones have corrected:
// the children of a damaged directory, for example, seem to have no name. No inode is salvaged before all its names are gone.
func (p *repairPlan) next() (list []Repair) {
	if p.unsafe {
		return nil
	}
	for _, stage := range [][]Action{
		{RewriteSuper, CorrectPointers},
		{CorrectInode, RebuildDir},
		{CorrectEntry, DetachName},
		{RemoveName, Salvage},
		{AcceptHoles, CorrectOrphans, ListOrphan, AdjustLinks, Reattach, ReplaceNULs, DropSlot,
			ChargeBlocks, ChargeFiles, DeclareQuota, ZeroPastEnd, AdjustZeros, MoveCharge, AdjustUsed,
			ClearPointers, ForgetSlot, PunchLost}, // last, so that those which nobody accepts crowd out no others
	} {
		for _, action := range stage {
			list = append(list, p.lists[action]...)
		}
		if len(list) > 0 {
			break
		}
	}
	return list[:min(len(list), repairsMax)]
}
