package node

import (
	"context"

	"dfs/internal/node/poolleader"
	"dfs/internal/pool/poolrpc"
	"dfs/internal/pool/slot"
)

// groupPool is what a member does for the pool while it leads.
type groupPool struct {
	leader *poolleader.Leader
	client *poolrpc.Client
}

func (g *group) openPool(opt *Options, h *host) {
	g.pool.client = poolrpc.Dial(g.peers, poolrpc.Options{Log: g.log, LocalNode: string(opt.ID)})
	g.pool.leader = poolleader.New(poolleader.Options{
		Replica: g.replica, Sessions: g.locks, Log: g.log,
		Inspector: g.pool.client,
		Backlog:   func() (uint64, bool) { return 0, true }, Rewrite: func([]slot.Owner) {},
	})
	g.pool.leader.Register(h)
}

func (p *groupPool) run(ctx context.Context) {
	defer p.client.Close()
	p.leader.Run(ctx)
}
