package storage

import (
	"context"
	"log/slog"

	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/pool/poolrpc"
	"dfs/internal/wire/poolpb"
)

type remote struct {
	*poolrpc.Client
	members *cluster.Cluster
}

// Connect returns the Cluster behind the given connections, as the named node sees it. It does no I/O.
func Connect(members *cluster.Cluster, node string, log *slog.Logger) Cluster {
	return remote{poolrpc.Dial(members, poolrpc.Options{Log: log, LocalNode: node}), members}
}

func (r remote) ID(ctx context.Context) (string, error) {
	_, _, err := r.members.Leader(ctx)
	if err == nil && r.members.ID() == "" {
		err = r.members.Refresh(ctx)
	}
	if err == nil && r.members.ID() == "" {
		err = errors.New(errors.KindUnavailable, "the cluster has no id yet")
	}
	return r.members.ID(), err
}

func (r remote) Report(ctx context.Context, req *poolpb.ReportRequest) (*poolpb.ReportResponse, uint64, error) {
	r.members.Used()
	conn, leader, err := r.members.Leader(ctx)
	if err != nil {
		return nil, 0, err
	}
	reply, err := poolpb.NewPoolClient(conn).Report(ctx, req)
	if err != nil {
		r.members.Failed(leader.Address, err)
		r.members.InvalidateLeader(leader.Address) // a silent or older node cannot say that it no longer leads
	}
	if errors.Is(err, errors.KindNotImpl) {
		err = errors.New(errors.KindNotImpl, "the leader %s runs a release without the pool; upgrade it", leader.Leader)
	}
	return reply, leader.Term, err
}
