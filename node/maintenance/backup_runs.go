package maintenance

import (
	"context"

	"google.golang.org/grpc"

	"dfs/internal/net/cluster"
	"dfs/internal/wire/snapshotpb"
)

// BackupRuns is the cluster's record of the runs of dfs backup. Calls retry until ctx ends.
type BackupRuns struct{ Cluster *cluster.Cluster }

// Last returns the newest run into a place, or an empty run.
func (b BackupRuns) Last(ctx context.Context, place string) (run *snapshotpb.BackupRun, err error) {
	err = callLeader(ctx, b.Cluster, func(conn *grpc.ClientConn) (err error) {
		run, err = snapshotpb.NewSnapshotsClient(conn).LastBackupRun(ctx, &snapshotpb.LastBackupRunRequest{Place: place})
		return err
	})
	return run, err
}

// Record stores a run durably.
func (b BackupRuns) Record(ctx context.Context, run *snapshotpb.BackupRun) error {
	return callLeader(ctx, b.Cluster, func(conn *grpc.ClientConn) error {
		_, err := snapshotpb.NewSnapshotsClient(conn).RecordBackupRun(ctx, run)
		return err
	})
}
