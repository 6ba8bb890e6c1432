// Package online connects backups, restores and other readers of blocks to a running cluster. A command and a node's
// backup job reach the cluster in the same way: as its clients.
package online

import (
	"cmp"
	"context"
	"time"

	"dfs/admin"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/node"
)

// leaderWait bounds a call that needs a leader.
const leaderWait = 30 * time.Second

// Cluster is a running cluster. The caller closes Admin.
type Cluster struct {
	Admin  *admin.Client
	Target *config.Target
}

// OwnTarget returns the address and the credentials with which a node reaches its own cluster.
func OwnTarget(opt node.Options) *config.Target {
	return &config.Target{Addrs: []string{cmp.Or(opt.Advertise, opt.Listen)}, Dial: transport.Dialer(opt.Credentials)}
}

// Dial returns connections for reading and writing blocks, once a leader replies.
func (c Cluster) Dial(ctx context.Context) (*cluster.Cluster, error) {
	cl, err := cluster.Dial(c.Target.Addrs, cluster.Options{Dialer: c.Target.Dial})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	if _, _, err := cl.Leader(ctx); err != nil {
		cl.Close()
		return nil, err
	}
	return cl, nil
}
