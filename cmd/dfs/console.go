package main

import (
	"context"
	"time"

	"dfs/admin"
	"dfs/backup/online"
	"dfs/fs/fsimage/logical"
	"dfs/internal/client/config"
	"dfs/internal/net/transport"
	"dfs/node"
	"dfs/node/observe/console"
	"dfs/node/observe/web"
	"dfs/recovery/diskuse"
)

// consoleLeaderWait is short, so that the page soon says why a view is missing.
const consoleLeaderWait = 2 * time.Second

// addConsole serves the node's web console at the root of server, and takes its samples until stop is called.
func addConsole(ctx context.Context, server *web.Server, running *node.Node, opt node.Options, events *console.Events,
) (stop func(), err error) {
	noWait, expire := context.WithCancel(ctx)
	expire() // a node's start waits for no other node
	cluster, err := admin.Dial(noWait, []string{running.Replica().Status().Address},
		admin.Options{LeaderWait: consoleLeaderWait, Dial: transport.Dialer(opt.Credentials)})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	c := console.New(ctx, string(opt.ID), withPooledSizes(ctx, cluster, online.OwnTarget(opt)), events)
	server.Handle("/", c)
	go c.Sample(ctx)
	return func() {
		cancel()
		cluster.Close()
	}, nil
}

// pooledSizes is a cluster whose snapshots' sizes include the pool. The console makes one such query at a time.
type pooledSizes struct {
	console.Cluster
	life  context.Context // the first count of a large pool may outlast a query's deadline
	sizes diskuse.SnapshotSizes
}

func withPooledSizes(life context.Context, c console.Cluster, at *config.Target) console.Cluster {
	connect := func(ctx context.Context) (logical.Store, func(), error) {
		source, disconnect, err := online.Connector(at)(ctx)
		return source.Logical(), disconnect, err
	}
	return &pooledSizes{c, life, diskuse.SnapshotSizes{Connect: connect}}
}

// Snapshots implements console.Cluster.
func (p *pooledSizes) Snapshots(ctx context.Context) ([]admin.Snapshot, error) {
	list, err := p.Cluster.Snapshots(ctx)
	if err != nil {
		return nil, err
	}
	return list, p.sizes.Complete(p.life, list)
}
