package online

import (
	"context"

	"dfs/backup"
	"dfs/backup/restore"
	"dfs/internal/base/flow"
	"dfs/internal/client/quotarpc"
	"dfs/node/maintenance"
	"dfs/pool/poolrpc"
)

// Restore is restore.Run in a session of its own. It then records that the cluster descends from the backup.
func (c Cluster) Restore(ctx context.Context, source restore.Source, report flow.Reporter) (restore.Result, error) {
	cl, err := c.Dial(ctx)
	if err != nil {
		return restore.Result{}, err
	}
	defer cl.Close()
	s, err := maintenance.Open(ctx, cl, "dfs restore", nil)
	if err != nil {
		return restore.Result{}, err
	}
	defer s.Close()
	slots := poolrpc.Dial(cl, poolrpc.Options{})
	defer slots.Close()
	session := s.Clerk.Session()
	target := restore.Target{Store: s.Store, Clerk: s.Clerk, Log: s.Log, Reader: s.Store, FenceOthers: s.FenceOthers,
		Pool: slots.Writer(uint64(session.Writer), session.Token), OnRecall: s.OnRecall,
		Quotas: quotarpc.Client{Cluster: cl}}
	result, err := restore.Run(ctx, target, source, report)
	if err == nil {
		backup.RecordOrigin(ctx, maintenance.BackupRuns{Cluster: cl}, result.Header, report)
	}
	return result, err
}
