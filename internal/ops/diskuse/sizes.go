package diskuse

import (
	"context"
	"slices"

	"dfs/admin"
	"dfs/internal/base/errors"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/archive"
	"dfs/wal"
)

// SnapshotSizes adds the pool's part to the sizes of snapshots. It counts each snapshot once, from the maps that have
// changed since the one before. It is not safe for concurrent use.
type SnapshotSizes struct {
	Connect backup.Connector
	known   map[uint64]archive.Header // by log index
}

// Complete corrects UsedBytes in a listing.
func (s *SnapshotSizes) Complete(ctx context.Context, list []admin.Snapshot) error {
	if slices.ContainsFunc(list, func(e admin.Snapshot) bool { _, ok := s.known[e.Index]; return !ok }) {
		if err := s.count(ctx); err != nil {
			return err
		}
	}
	for i := range list {
		if blocks := s.known[list[i].Index].UsedBlocks; blocks > 0 {
			list[i].UsedBytes = blocks * wal.BlockSize
		}
	}
	return nil
}

func (s *SnapshotSizes) count(ctx context.Context) error {
	cluster, disconnect, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	defer disconnect()
	snapshots, err := cluster.Logical().Snapshots(ctx)
	if err != nil {
		return err
	}
	current := map[uint64]archive.Header{}
	var earlier archive.Header
	for _, snapshot := range snapshots {
		h, ok := s.known[uint64(snapshot.View)]
		if !ok && cluster.Pool != nil {
			switch h, err = cluster.Logical().Header(ctx, snapshot, earlier); {
			case errors.Is(err, errors.KindStale): // a snapshot was removed meanwhile
				continue
			case errors.Is(err, errors.KindNotExist), errors.Is(err, errors.KindBusy): // it has no file system
			case err != nil:
				return err
			}
		}
		current[uint64(snapshot.View)], earlier = h, h
	}
	s.known = current
	return nil
}
