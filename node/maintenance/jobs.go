package maintenance

import (
	"context"

	"google.golang.org/grpc"

	"dfs/internal/net/cluster"
	"dfs/internal/wire/jobpb"
)

// BackupJobs reaches the leader's record of backup jobs.
type BackupJobs struct{ Cluster *cluster.Cluster }

// AtLeader implements jobs.Options.AtLeader.
func (b BackupJobs) AtLeader(ctx context.Context, call func(context.Context, jobpb.BackupJobsClient) error) error {
	return callLeader(ctx, b.Cluster, func(conn *grpc.ClientConn) error {
		return call(ctx, jobpb.NewBackupJobsClient(conn))
	})
}
