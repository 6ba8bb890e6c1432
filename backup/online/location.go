package online

import (
	"context"

	"dfs/backup"
	"dfs/node/maintenance"
)

// CheckLocation is backup.Location.Check with the cluster's record of runs.
func (c Cluster) CheckLocation(ctx context.Context, dir string, moved bool) error {
	location, err := backup.Locate(dir)
	if err != nil {
		return err
	}
	cl, err := c.Dial(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	return location.Check(ctx, maintenance.BackupRuns{Cluster: cl}, dir, moved)
}
