package admin

import (
	"context"

	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
	"dfs/internal/wire/poolpb"
	"dfs/pool/slot"
	"dfs/wal"
)

// LostFile is a file of which the pool cannot supply a part.
type LostFile struct {
	Ino         uint64 `json:"inode"`
	Path        string `json:"path"`        // one of its names; empty if it has none
	Unreachable bool   `json:"unreachable"` // a disk that does not work now may have the part
	Text        string `json:"text"`        // how much, and where in the file
	// Zeroed says that dfs fsck --repair has put zeros in place of the part.
	Zeroed bool `json:"zeroed,omitempty"`
}

// LostFiles checks the file system, and returns its files with lost, unreachable or zeroed data. It does not look into
// snapshots. The list is complete, so more is always false.
func (c *Client) LostFiles(ctx context.Context, progress func(FsckProgress)) (files []LostFile, more bool, err error) {
	checked, err := c.Fsck(ctx, "", progress)
	if err != nil {
		return nil, false, err
	}
	if cause := checked.HeldBecause; cause != nil {
		return nil, false, errors.New(errors.KindOf(cause), "the search for lost files needs a snapshot: %w", cause)
	}
	for _, l := range checked.Losses {
		files = append(files, LostFile{Ino: l.Ino, Path: l.Path, Text: l.Text,
			Unreachable: l.Kind == fsck.UnreachableData, Zeroed: l.Kind == fsck.ZeroedData})
	}
	return files, false, nil
}

func appendLosses(losses []fsck.Loss, sent []*filepb.FsckLoss) []fsck.Loss {
	for _, l := range sent {
		loss := fsck.Loss{Kind: fsck.Kind(l.GetKind()), Ino: l.GetIno(), Path: l.GetPath(), Text: l.GetText()}
		for _, run := range l.GetRuns() {
			loss.Blocks = append(loss.Blocks, wal.Span{VDisk: l.GetIno(), Block: run.GetBlock(), Count: run.GetCount()})
		}
		losses = append(losses, loss)
	}
	return losses
}

// ResumeCheckedPool resumes a pool that dfs node recover has paused, if checked is complete and has no problem. checked
// must come from Fsck.
func (c *Client) ResumeCheckedPool(ctx context.Context, checked *FsckReport) (resumed bool, err error) {
	if !checked.PoolRecovered || checked.Err() != nil || checked.HeldBecause != nil || len(checked.Skipped) > 0 {
		return false, nil
	}
	_, err = changePool(ctx, c, poolpb.PoolAdminClient.Resume, &poolpb.ResumeRequest{})
	return err == nil, err
}

func slotOfRepair(r *filepb.FsckRepair) slot.Info {
	s := r.GetSlot()
	if s == nil {
		return slot.Info{}
	}
	return slot.Info{Segment: slot.SegmentID(s.GetSegment()), Slot: int(s.GetSlot()),
		Ino: r.GetIno(), Piece: s.GetPiece(), Mask: slot.Mask(s.GetMask())}
}
