package node

import (
	"context"

	"dfs/fileserver"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/node/poolleader"
	"dfs/node/standby"
	"dfs/pool/poolrpc"
)

// groupPool is what a member does for the pool while it leads.
type groupPool struct {
	leader   *poolleader.Leader
	client   *poolrpc.Client
	mover    *fileserver.Mover
	standbys *standby.Manager // may be nil

	hasListedDisks bool // the node's settings name a pool disk
}

func (g *group) openPool(opt *Options, h *host) {
	g.pool.client = poolrpc.Dial(g.peers, poolrpc.Options{Log: g.log, LocalNode: string(opt.ID)})
	g.pool.mover = fileserver.NewMover(g.replica, g.device, g.peers, string(opt.ID), g.log)
	g.pool.hasListedDisks = len(opt.Disks) > 0
	g.pool.standbys = g.newStandbys(opt)
	g.pool.leader = poolleader.New(poolleader.Options{
		Replica: g.replica, Sessions: g.locks, Orphans: g.locks.KeptOrphans(), Log: g.log,
		Activator: g.activator(), Inspector: g.pool.client, Readable: g.pool.client.Readable,
		Backlog: g.pool.mover.Status, Rewrite: g.pool.mover.Rewrite, Repair: g.pool.mover.Repair,
		NarrowAfter: opt.NarrowAfter, Encryption: poolEncryption{g}, Peers: g.peers, Failed: h.checks.Report,
		Standbys:    g.pool.standbys,
		StoreDrives: func() []string { return g.disks.StoreDrives() },
	})
	g.pool.leader.Register(h)
}

// poolEncryption implements poolleader.Encryption.
type poolEncryption struct{ group *group }

func (p poolEncryption) Recovery() vault.Recipient {
	if p.group.issuer == nil {
		return vault.Recipient{}
	}
	if settings := p.group.issuer.Roster().Encryption; settings != nil {
		return vault.Recipient{Public: settings.Recovery, Made: settings.RecoveryMade}
	}
	return vault.Recipient{}
}

func (p poolEncryption) CheckMembers(ctx context.Context) error {
	if p.group.encryption == nil {
		return errors.New(errors.KindInvalid, "the leader was not started by dfs server, so its store is not encrypted")
	}
	return p.group.encryption.CheckMembers(ctx)
}
