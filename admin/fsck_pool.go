package admin

import (
	"context"
	"slices"

	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/pool/slot"
	"dfs/internal/wire/filepb"
)

// LostFile is a file of which the pool cannot supply a part.
type LostFile struct {
	Ino         uint64 `json:"inode"`
	Path        string `json:"path"`        // one of its names; empty if it has none
	Unreachable bool   `json:"unreachable"` // a disk that does not work now may have the part
	Text        string `json:"text"`        // how much, and where in the file
}

// LostFiles checks the file system, and returns its files with lost or unreachable data. It does not look into
// snapshots. If more is true, the check found more problems than it can list.
func (c *Client) LostFiles(ctx context.Context, progress func(FsckProgress)) (files []LostFile, more bool, err error) {
	checked, err := c.Fsck(ctx, "", progress)
	if err != nil {
		return nil, false, err
	}
	if cause := checked.HeldBecause; cause != nil {
		return nil, false, errors.New(errors.KindOf(cause), "the search for lost files needs a snapshot: %w", cause)
	}
	losses := []fsck.Kind{fsck.LostData, fsck.UnreachableData, fsck.BadPointer, fsck.BadMap}
	for _, p := range checked.Problems {
		if kind := fsck.Kind(p.Kind); slices.Contains(losses, kind) && p.Ino != 0 {
			files = append(files, LostFile{Ino: p.Ino, Path: p.Path, Unreachable: kind == fsck.UnreachableData, Text: p.Text})
		}
	}
	return files, checked.Omitted > 0, nil
}

// ResumeCheckedPool resumes a pool that dfs node recover has paused, if checked is complete and has no problem. checked
// must come from Fsck.
func (c *Client) ResumeCheckedPool(ctx context.Context, checked *FsckReport) (resumed bool, err error) {
	if !checked.PoolRecovered || checked.Err() != nil || checked.HeldBecause != nil || len(checked.Skipped) > 0 {
		return false, nil
	}
	_, err = c.ResumePool(ctx)
	return err == nil, err
}

func slotOfRepair(r *filepb.FsckRepair) slot.Info {
	s := r.GetSlot()
	if s == nil {
		return slot.Info{}
	}
	return slot.Info{Ref: slot.Ref{Segment: slot.SegmentID(s.GetSegment()), Slot: int(s.GetSlot())},
		Owner: slot.Owner{Ino: r.GetIno(), Piece: s.GetPiece()}, Mask: slot.Mask(s.GetMask())}
}
