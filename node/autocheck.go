package node

import (
	"context"
	"path/filepath"

	"dfs/admin"
	"dfs/fs/filerpc"
	"dfs/internal/client/compare"
	"dfs/internal/wire/poolpb"
	"dfs/node/autocheck"
)

// openAutoCheck registers the services behind dfs autocheck and dfs compare.
func (g *group) openAutoCheck(opt *Options, h *host) {
	g.autoCheck = autocheck.New(autocheck.Options{
		Replica: g.replica, Pool: checkedPool{g, opt.Advertise}, Log: g.log,
		Fsck: filerpc.NewChecker(g.replica, g.device).WithPool(g.peers).CheckPaced,
		WithMembers: func(ctx context.Context, f func([]compare.Member) error) error {
			client, err := admin.Dial(ctx, []string{opt.Advertise}, admin.Options{Dial: opt.Host.Dial})
			if err != nil {
				return err
			}
			defer client.Close()
			members, err := client.ComparedMembers(ctx)
			if err != nil {
				return err
			}
			return f(members)
		},
	})
	g.autoCheck.Register(h)
	member := &autocheck.Member{Life: h.life, Replica: g.replica, Peers: g.peers, Failed: h.checks.Report, Log: g.log,
		Dir: filepath.Join(opt.Data, "outvoted")}
	member.Register(h)
}

// checkedPool implements autocheck.Pool.
type checkedPool struct {
	group   *group
	address string // of this node
}

func (p checkedPool) Blocks(ctx context.Context) (used, available uint64, err error) {
	conn, err := p.group.peers.Conn(p.address)
	if err != nil {
		return 0, 0, err
	}
	space, err := poolpb.NewPoolClient(conn).Space(ctx, &poolpb.SpaceRequest{})
	return space.GetUsed(), space.GetAvailable(), err
}

func (p checkedPool) IsWhole() bool {
	status, leading := p.group.pool.leader.Overview()
	return leading && !status.Settling && status.Safety.DegradedSegments == 0
}
