package main

import (
	"context"
	"time"

	"dfs/admin"
	"dfs/internal/net/transport"
	"dfs/internal/node"
	"dfs/internal/observe/console"
	"dfs/internal/observe/web"
)

// consoleLeaderWait is short, so that the page soon says why a view is missing.
const consoleLeaderWait = 2 * time.Second

// addConsole serves the node's web console at the root of server, and takes its samples until stop is called.
func addConsole(ctx context.Context, server *web.Server, running *node.Node, opt node.Options, events *console.Events) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	cluster := &console.Connection{
		Addr:    running.Replica().Status().Address,
		Options: admin.Options{LeaderWait: consoleLeaderWait, Dial: transport.Dialer(opt.Credentials)},
	}
	c := console.New(ctx, string(opt.ID), cluster, events)
	server.Handle("/", c)
	go c.Sample(ctx)
	return func() {
		cancel()
		cluster.Close()
	}
}
