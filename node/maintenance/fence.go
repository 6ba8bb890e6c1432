package maintenance

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/maintenancepb"
)

// FenceOthers ends every other session of the cluster. It retries until ctx ends.
func (s *Session) FenceOthers(ctx context.Context) error {
	request := &maintenancepb.FenceOthersRequest{Writer: uint64(s.Clerk.Session().Writer)}
	return callLeader(ctx, s.cluster, func(conn *grpc.ClientConn) error {
		_, err := maintenancepb.NewMaintenanceClient(conn).FenceOthers(ctx, request)
		return err
	})
}

// callLeader retries an idempotent call until a leader replies or ctx ends.
func callLeader(ctx context.Context, cl *cluster.Cluster, call func(*grpc.ClientConn) error) error {
	for backoff := (retry.Backoff{Min: 10 * time.Millisecond, Max: time.Second}); ; {
		conn, leader, err := cl.Leader(ctx)
		if err != nil {
			return err
		}
		err = call(conn)
		if !errors.Is(err, errors.KindNotLeader) && !errors.Is(err, errors.KindUnavailable) {
			return err
		}
		cl.Failed(leader.Address, err)
		if backoff.Wait(ctx) != nil {
			return err
		}
	}
}

type service struct {
	maintenancepb.UnimplementedMaintenanceServer
	replica blockstore.Proposer
	log     *slog.Logger
}

// Register adds the service to a node's gRPC server.
func Register(r grpc.ServiceRegistrar, replica blockstore.Proposer, log *slog.Logger) {
	maintenancepb.RegisterMaintenanceServer(r, &service{replica: replica, log: log})
}

// FenceOthers implements maintenancepb.MaintenanceServer. The lock service learns of the fences from the state, and
// keeps each session's locks until its lease is over.
func (s *service) FenceOthers(ctx context.Context, r *maintenancepb.FenceOthersRequest) (*maintenancepb.FenceOthersResponse, error) {
	if err := s.replica.ProveLeadership(ctx); err != nil {
		return nil, err
	}
	caller, live := blockstore.WriterID(r.GetWriter()), false
	var writers []blockstore.WriterInfo
	s.replica.View(func(state *blockstore.State, _ uint64) {
		_, live = state.Writer(caller)
		writers = state.Writers()
	})
	if !live {
		return nil, errors.New(errors.KindDeadWriter, "session %d has ended", caller)
	}
	for _, w := range writers {
		if w.ID == caller {
			continue
		}
		s.log.Warn("a restore ends a session", "session", w.ID, "name", w.Name)
		result, err := s.replica.Propose(ctx, blockstore.Command{Kind: blockstore.CmdFenceWriter, Writer: w.ID})
		if err != nil {
			return nil, err
		}
		if result.Err != nil {
			return nil, result.Err
		}
	}
	return &maintenancepb.FenceOthersResponse{}, nil
}
