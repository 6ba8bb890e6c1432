// Package quotas is the leader's side of directory quotas. It grants and recalls allowances, serves dfs quota, and runs
// the walks. All that must survive the leader is in the replicated state.
package quotas

import (
	"cmp"
	"context"
	"log/slog"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/quota"
	"dfs/internal/wire/quotapb"
	"dfs/lockserver"
)

// Service implements quotapb.QuotasServer.
type Service struct {
	quotapb.UnimplementedQuotasServer
	replica  *raftstore.Node
	locks    *lockserver.Server
	peers    *cluster.Cluster
	log      *slog.Logger
	activate func(context.Context) error // the feature quotas

	changing *semaphore.Weighted // one Set at a time
	wake     chan struct{}       // a walk may be due

	listing *semaphore.Weighted // guards paths, whose search may wait for the replica
	paths   map[uint64]knownPath
}

// Register adds the service to a gRPC server. The caller starts RunWalks.
func Register(r grpc.ServiceRegistrar, replica *raftstore.Node, locks *lockserver.Server,
	activate func(context.Context) error, peers *cluster.Cluster, log *slog.Logger) *Service {
	s := &Service{replica: replica, locks: locks, activate: activate, peers: peers, log: log,
		listing: semaphore.NewWeighted(1), changing: semaphore.NewWeighted(1),
		wake: make(chan struct{}, 1), paths: map[uint64]knownPath{}}
	quotapb.RegisterQuotasServer(r, s)
	return s
}

// view calls f if this node leads.
func (s *Service) view(f func(t *quota.Table, applied uint64)) error {
	if !s.replica.Leadership().Self {
		return errors.New(errors.KindNotLeader, "only the leader serves quotas")
	}
	s.replica.View(func(state *blockstore.State, applied uint64) { f(state.Quotas(), applied) })
	return nil
}

func toWire(a quota.Amount) *quotapb.Amount { return &quotapb.Amount{Blocks: a.Blocks, Files: a.Files} }

// Grant implements quotapb.QuotasServer.
func (s *Service) Grant(ctx context.Context, in *quotapb.GrantRequest) (*quotapb.Amount, error) {
	claim, err := quota.DecodeClaim(in.Claim)
	if err != nil {
		return nil, err
	}
	cmd := blockstore.Command{Kind: blockstore.CmdGrantAllowance, Writer: blockstore.WriterID(in.Writer)}
	copy(cmd.Token[:], in.Token)
	asking := blockstore.Session{Writer: cmd.Writer, Token: cmd.Token}
	for offer := claim; ; { // other entries may take the offered room first
		var refusal error
		err := s.view(func(t *quota.Table, _ uint64) { offer.Amount, refusal = t.Offer(in.Writer, claim) })
		if errors.Is(refusal, errors.KindAgain) {
			var hasFenced bool
			hasFenced, err = s.fenceHolders(ctx, asking, claim)
			if hasFenced && err == nil {
				continue
			}
		}
		if errors.Is(refusal, errors.KindQuota) && s.releaseOrphans(ctx, asking) {
			continue
		}
		if err := cmp.Or(err, refusal); err != nil {
			return nil, err
		}
		cmd.Record = offer.AppendTo(nil)
		res, err := s.replica.Propose(ctx, cmd)
		if !errors.Is(res.Err, errors.KindAgain) && !errors.Is(res.Err, errors.KindQuota) {
			return toWire(offer.Amount), cmp.Or(err, res.Err)
		}
	}
}

// Recall implements quotapb.QuotasServer.
func (s *Service) Recall(ctx context.Context, in *quotapb.TreeRequest) (*quotapb.Empty, error) {
	return &quotapb.Empty{}, s.recall(ctx, in.Tree)
}

func (s *Service) recall(ctx context.Context, tree uint64) error {
	var holders map[uint64]bool
	var none bool
	err := s.view(func(t *quota.Table, _ uint64) { holders, none = t.Holders(tree), len(t.Trees) == 0 })
	if err != nil || none && len(holders) == 0 {
		return err
	}
	return s.locks.RecallFrom(ctx, holders)
}

// Room implements quotapb.QuotasServer.
func (s *Service) Room(_ context.Context, in *quotapb.TreeRequest) (*quotapb.RoomResponse, error) {
	out := &quotapb.RoomResponse{}
	return out, s.view(func(t *quota.Table, applied uint64) {
		r := t.Room(in.Tree)
		out.Limit, out.Free, out.Counting = toWire(r.Limit), toWire(r.Free), r.Counting
		if len(t.Trees)+len(t.Walks) > 0 {
			out.Index = applied
		}
	})
}
