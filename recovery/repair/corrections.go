package repair

import (
	"fmt"

	"dfs/admin"
	"dfs/fs/fsck"
)

// logCauses shows what is wrong with each inode that is about to be corrected, because no later check can.
func (r *run) logCauses(report *admin.FsckReport) {
	const linesPerInode = 3 // a damaged directory may have a problem for each name
	left := map[uint64]int{}
	for _, repair := range report.Repairs {
		if repair.Action == fsck.CorrectInode || repair.Action == fsck.AcceptHoles {
			left[repair.Ino] = linesPerInode
		}
	}
	for _, p := range report.Problems {
		if left[p.Ino] > 0 {
			left[p.Ino]--
			r.Log(fsck.Problem{Kind: fsck.Kind(p.Kind), Ino: p.Ino, Path: p.Path, Text: p.Text}.String())
		}
	}
}

// describeCorrection is describe for the repairs of single fields.
func describeCorrection(r fsck.Repair) string {
	switch r.Action {
	case fsck.RewriteSuper:
		return "rewrote the superblock"
	case fsck.CorrectInode:
		return fmt.Sprintf("corrected inode %d, and kept what was readable of it", r.Ino)
	case fsck.AcceptHoles:
		return fmt.Sprintf("recounted the blocks of inode %d; those that have vanished read as zeros", r.Ino)
	case fsck.ForgetSlot:
		return fmt.Sprintf("piece %d of inode %d lost its slot in the recovery; what was readable is now in the store, "+
			"and any rest reads as zeros", r.Slot.Piece, r.Ino)
	case fsck.ZeroPastEnd:
		return fmt.Sprintf("cleared the unreadable block %d past the end of inode %d", r.Page, r.Ino)
	case fsck.RebuildDir:
		return fmt.Sprintf("rebuilt the lost directory %d from its blocks; set its owner, mode and quota again", r.Ino)
	case fsck.CorrectPointers:
		return fmt.Sprintf("corrected flipped bits in page %d of the map of inode %d", r.Page, r.Ino)
	case fsck.CorrectEntry:
		return fmt.Sprintf("made the name %q in directory %d agree with inode %d", r.Name, r.Dir, r.Ino)
	case fsck.DetachName:
		return fmt.Sprintf("removed the name %q from directory %d, where it wrongly led to inode %d", r.Name, r.Dir, r.Ino)
	case fsck.CorrectOrphans:
		return fmt.Sprintf("corrected page %d of the orphan list of writer %d", r.Page, r.Writer)
	case fsck.ListOrphan:
		return fmt.Sprintf("put inode %d on an orphan list, so that its removal or truncation is finished", r.Ino)
	case fsck.AdjustUsed:
		return fmt.Sprintf("changed the store's count of used blocks by %+d", r.Links)
	}
	return fmt.Sprintf("changed the link count of inode %d by %+d", r.Ino, r.Links)
}
