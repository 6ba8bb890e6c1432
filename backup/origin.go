package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strconv"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/internal/base/flow"
	"dfs/internal/wire/snapshotpb"
)

// A restore and a recovery both give a file system a new cluster id. So a cluster records its origins: for each cluster
// id, the newest backed-up snapshot that its own state descends from.
//
// An origin is stored as a run into a place that no directory has, with the snapshot's index as the mount point.

const originDirectory = "00000000"

func originPlace(cluster string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte("origin "+cluster)))
}

// Origin returns the newest snapshot of a cluster that RecordOrigin has recorded, or 0.
func Origin(ctx context.Context, runs Runs, cluster string) (blockstore.View, error) {
	recorded, err := lastMountPoint(ctx, runs, originPlace(cluster))
	view, _ := strconv.ParseUint(recorded, 10, 64) // empty without a record
	return blockstore.View(view), err
}

// RecordOrigin records that the cluster's state descends from a backup. A failure gives only a notice.
func RecordOrigin(ctx context.Context, runs Runs, h archive.Header, to flow.Reporter) {
	err := flow.Bounded(ctx, func(ctx context.Context) error {
		return runs.Record(ctx, &snapshotpb.BackupRun{DirectoryId: originDirectory, Place: originPlace(h.Cluster),
			MountPoint: strconv.FormatUint(uint64(h.Snapshot.View), 10)})
	})
	if err != nil && ctx.Err() == nil {
		to.Noticef("warning: the cluster has not recorded this backup as its own, so a later one may need "+
			"--allow-foreign: %v", err)
	}
}
