// Package sessions is the leader's side of dfs session, dfs lock, the feed and the report on rescued files, and each
// node's list of its thin clients.
package sessions

import (
	"context"
	"encoding/json"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"dfs/internal/auth/access"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/sessionpb"
	"dfs/lockserver"
)

// pageSessions keeps a reply below 4 MiB even if JSON has to escape every byte of every name.
const pageSessions = 500

type service struct {
	sessionpb.UnimplementedSessionsServer
	locks lockserver.Inspector
	read  lockserver.BlockReader
}

// Register adds the service to a gRPC server that was made with cluster.ServerOptions. read reads the local replica.
func Register(r grpc.ServiceRegistrar, locks lockserver.Inspector, read lockserver.BlockReader) {
	sessionpb.RegisterSessionsServer(r, &service{locks: locks, read: read})
}

// List implements sessionpb.SessionsServer.
func (s *service) List(_ context.Context, request *sessionpb.ListRequest) (*sessionpb.ListResponse, error) {
	list, err := s.locks.Sessions(request.GetAfter())
	if err != nil {
		return nil, err
	}
	page, err := json.Marshal(list[:min(len(list), pageSessions)])
	return &sessionpb.ListResponse{Json: page, More: len(list) > pageSessions}, err
}

// Locks implements sessionpb.SessionsServer.
func (s *service) Locks(context.Context, *sessionpb.LocksRequest) (*sessionpb.LocksResponse, error) {
	locks, err := s.locks.Locks()
	if err != nil {
		return nil, err
	}
	for { // long names in every row could exceed gRPC's limit
		text, err := json.Marshal(locks)
		if err != nil || len(text) <= locksBytesMax {
			return &sessionpb.LocksResponse{Json: text}, err
		}
		locks.Locks, locks.Truncated = locks.Locks[:len(locks.Locks)/2], true
	}
}

// locksBytesMax bounds the reply of Locks.
const locksBytesMax = 2 << 20

// Paths implements sessionpb.SessionsServer.
func (s *service) Paths(ctx context.Context, request *sessionpb.PathsRequest) (*sessionpb.PathsResponse, error) {
	const inodesMax = lockstate.LocksMax + lockstate.ContendedMax
	inodes := request.GetInodes()
	if len(inodes) > inodesMax {
		return nil, errors.New(errors.KindInvalid, "the paths of %d inodes were requested; the limit is %d", len(inodes), inodesMax)
	}
	entries, err := s.locks.Entries(inodes)
	if err != nil {
		return nil, err
	}
	return &sessionpb.PathsResponse{Paths: findPaths(ctx, s.read, inodes, entries)}, nil
}

// Evict implements sessionpb.SessionsServer.
func (s *service) Evict(ctx context.Context, request *sessionpb.EvictRequest) (*sessionpb.EvictResponse, error) {
	return &sessionpb.EvictResponse{}, s.locks.Evict(ctx, request.GetSession(), callerName(ctx))
}

// callerName is the name in the caller's certificate. A plain cluster knows only the address.
func callerName(ctx context.Context) string {
	if id, ok := access.Caller(ctx); ok {
		return id.String()
	}
	if p, ok := peer.FromContext(ctx); ok && p.Addr != nil {
		return "the client at " + p.Addr.String()
	}
	return "an unknown client"
}
