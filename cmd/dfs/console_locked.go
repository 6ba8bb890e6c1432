package main

import (
	"context"

	"dfs/admin"
	"dfs/host/setup"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/client/config"
	"dfs/internal/net/transport"
	"dfs/node"
	"dfs/node/observe/console"
	"dfs/node/observe/metrics"
	"dfs/node/observe/web"
)

// serveLockedHTTP answers on the port of --http while a member is locked, since a wholly locked cluster has no other
// console. stop leaves the server to the node. server is nil without --http.
func serveLockedHTTP(ctx context.Context, server *web.Server, opt node.Options, configured *config.Config,
	events *console.Events,
) (stop func(), err error) {
	if server == nil {
		return func() {}, nil
	}
	dial := transport.Dialer(opt.Credentials)
	noWait, expire := context.WithCancel(ctx)
	expire() // unlocking waits for no other node
	client, err := admin.Dial(noWait, configured.Addresses(), admin.Options{LeaderWait: consoleLeaderWait, Dial: dial})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	server.Handle("/", console.New(ctx, string(opt.ID), seenLocked{client, configured}, events))
	// The member's own roster may lack a revocation, so an unlocked member decides if there is one.
	visitors := &web.Visitors{Addrs: configured.Addresses, Dial: dial, Fallback: func(p pki.Peer) (pki.Identity, error) {
		stored, err := roster.Load(configured.CredentialsDir())
		if err != nil {
			return pki.Identity{}, err
		}
		return stored.Accept(p)
	}}
	startHTTP(server, func() metrics.LockedNode { return metrics.LockedNode{ID: string(opt.ID)} }, visitors.Admit, opt.Logger)
	return func() {
		server.Suspend("the node is starting")
		cancel()
		client.Close()
	}, nil
}

// seenLocked is the cluster as a locked member sees it.
type seenLocked struct {
	console.Cluster
	configured *config.Config
}

// Status implements console.Cluster.
func (l seenLocked) Status(ctx context.Context) (*admin.Status, error) {
	s, err := l.Cluster.Status(ctx)
	if err == nil {
		setup.AddLocalEncryption(s, l.configured)
	}
	return s, err
}
