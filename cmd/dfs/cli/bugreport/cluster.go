package bugreport

import (
	"context"
	"time"

	"dfs/admin"
)

// clusterWait bounds each question to the cluster.
const clusterWait = 15 * time.Second

// AddCluster adds the status, the sessions and the locks. It leaves out the paths of locked files.
func (a *Archive) AddCluster(ctx context.Context, client *admin.Client) {
	ask := func(name string, question func(context.Context) (any, error)) {
		ctx, cancel := context.WithTimeout(ctx, clusterWait)
		defer cancel()
		reply, err := question(ctx)
		a.AddJSON(name, reply, err)
	}
	ask("status.json", func(ctx context.Context) (any, error) { return client.Status(ctx) })
	ask("sessions.json", func(ctx context.Context) (any, error) { return client.Sessions(ctx) })
	ask("locks.json", func(ctx context.Context) (any, error) { return client.Locks(ctx, false) })
}
