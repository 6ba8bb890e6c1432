package backup

import (
	"context"
	stderrors "errors"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/internal/base/errors"
)

// ErrNothingToBackUp is in the error for a store without a file system. That error has KindNotExist before the first
// mount, and KindBusy during a restore.
var ErrNothingToBackUp = stderrors.New("there is nothing to back up")

// Header returns the header of a full backup, without Cluster and Recipients. It refuses a snapshot that holds no file
// system. If earlier is the header of an older snapshot that still exists, only the changed maps are read.
func (c Cluster) Header(ctx context.Context, of blockstore.Snapshot, earlier archive.Header) (archive.Header, error) {
	s := c.Logical()
	if whyNot, err := s.Formatted(ctx, of.View); err != nil {
		return archive.Header{}, err
	} else if whyNot != nil {
		return archive.Header{}, errors.New(errors.KindOf(whyNot), "%w: %v", ErrNothingToBackUp, whyNot)
	}
	h := archive.Header{Name: of.Name, Snapshot: archive.PointOf(of), UsedBlocks: of.UsedBlocks, NextInode: of.NextInode}
	if s.Pool == nil {
		return h, nil
	}
	snapshots, err := s.Snapshots(ctx)
	if err != nil {
		return h, err
	}
	var from blockstore.View
	for _, base := range snapshots {
		if archive.PointOf(base) == earlier.Snapshot && base.View < of.View {
			from = base.View
			h.UsedBlocks += earlier.UsedBlocks - base.UsedBlocks
		}
	}
	err = s.MapChanges(ctx, from, of.View, 0, func(old, now *logical.Page) error {
		h.UsedBlocks += now.BeyondStore() - old.BeyondStore()
		return nil
	})
	return h, err
}
