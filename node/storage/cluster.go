package storage

import (
	"context"
	"log/slog"
	"slices"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/selfcheck"
	"dfs/internal/wire/poolpb"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
)

type remote struct {
	*poolrpc.Client
	members *cluster.Cluster
}

// Connect returns the Cluster behind the given connections, as the named node sees it. It does no I/O.
func Connect(members *cluster.Cluster, node string, log *slog.Logger, failed selfcheck.Reporter) Cluster {
	return remote{poolrpc.Dial(members, poolrpc.Options{Log: log, LocalNode: node, Failed: failed}), members}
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
		r.members.InvalidateLeader(leader.Address) // a silent node cannot say that it no longer leads
	}
	return reply, leader.Term, err
}

func (r remote) Members() (members []cluster.Member, leader string) {
	// An address without an id is a seed, and two seeds may lead to one member.
	members = slices.DeleteFunc(r.members.Members(), func(m cluster.Member) bool { return m.Node == "" })
	return members, r.members.KnownLeader()
}

func (r remote) Segment(ctx context.Context, address string, id slot.SegmentID) (*table.Segment, uint64, error) {
	conn, err := r.members.Conn(address)
	if err != nil {
		return nil, 0, err
	}
	reply, err := poolpb.NewPoolClient(conn).Locate(ctx, &poolpb.LocateRequest{Segments: []uint64{uint64(id)}})
	if err != nil || len(reply.Segments) == 0 {
		return nil, reply.GetIndex(), err
	}
	reader := &fields.Reader{Rest: reply.Segments[0]}
	segment := table.ReadSegment(reader)
	if reader.Bad || segment.ID != id {
		return nil, 0, errors.New(errors.KindCorrupt, "cannot decode segment %v from %s", id, address)
	}
	return segment, reply.Index, nil
}

// ConnectKeys returns Options.Keys. Each call waits for a leader until its context ends.
func ConnectKeys(members *cluster.Cluster) poolpb.DiskKeysClient {
	return poolpb.NewDiskKeysClient(leaderConn{members: members})
}

// leaderConn sends each call to the current leader.
type leaderConn struct {
	grpc.ClientConnInterface // nil: DiskKeys has no streams
	members                  *cluster.Cluster
}

func (c leaderConn) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	c.members.Used()
	return c.members.AskLeader(ctx, leaderWait, func(ctx context.Context, conn *grpc.ClientConn) error {
		return conn.Invoke(ctx, method, in, out, options...)
	})
}
