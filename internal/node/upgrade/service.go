// Package upgrade is the leader's side of dfs upgrade. It reports which features the members and sessions support,
// and activates the features once all of them do.
package upgrade

import (
	"context"
	"log/slog"
	"slices"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/wire/upgradepb"
	"dfs/lockserver"
)

// Replica is the part of raftstore.Node that the service uses.
type Replica interface {
	View(f func(s *blockstore.State, applied uint64))
	MemberFeatures(ctx context.Context) []raftstore.MemberFeatures
	ActivateFeatures(ctx context.Context, features blockstore.Features, lastWriter blockstore.WriterID) error
}

type service struct {
	upgradepb.UnimplementedUpgradeServer
	replica Replica
	locks   *lockserver.Server
	log     *slog.Logger
}

// Register adds the service to a gRPC server that was made with cluster.ServerOptions.
func Register(r grpc.ServiceRegistrar, replica Replica, locks *lockserver.Server, log *slog.Logger) {
	upgradepb.RegisterUpgradeServer(r, &service{replica: replica, locks: locks, log: log})
}

// Status implements upgradepb.UpgradeServer.
func (s *service) Status(ctx context.Context, _ *upgradepb.StatusRequest) (*upgradepb.StatusResponse, error) {
	status, _, err := s.survey(ctx)
	return status, err
}

// Finish implements upgradepb.UpgradeServer. KindAgain means that a session began meanwhile.
func (s *service) Finish(ctx context.Context, in *upgradepb.FinishRequest) (*upgradepb.StatusResponse, error) {
	features := blockstore.SupportedFeatures
	if in.GetRevival() {
		features |= blockstore.FeatureRevival
	}
	status, lastWriter, err := s.survey(ctx)
	if err != nil || blockstore.Features(status.Active).Has(features) {
		return status, err
	}
	lacks := func(p *upgradepb.Participant) bool { return !blockstore.Features(p.Features).Has(features) }
	if slices.ContainsFunc(status.Nodes, lacks) {
		return status, nil
	}
	if slices.ContainsFunc(status.Sessions, lacks) {
		_, _ = ClearSessions(ctx, s.locks, features, false) // the status names the sessions that stay
		status, lastWriter, err = s.survey(ctx)
		if err != nil || slices.ContainsFunc(slices.Concat(status.Nodes, status.Sessions), lacks) {
			return status, err
		}
	}
	if err := s.replica.ActivateFeatures(ctx, features, lastWriter); err != nil {
		return nil, err
	}
	s.log.Info("the upgrade is finished", "features", features.String())
	status.Active |= uint64(features)
	return status, nil
}

// survey returns the status, and the highest writer among its sessions.
func (s *service) survey(ctx context.Context) (*upgradepb.StatusResponse, blockstore.WriterID, error) {
	sessions, err := s.locks.Sessions()
	if err != nil {
		return nil, 0, err
	}
	status := &upgradepb.StatusResponse{Supported: uint64(blockstore.SupportedFeatures)}
	s.replica.View(func(state *blockstore.State, _ uint64) { status.Active = uint64(state.Features()) })
	var lastWriter blockstore.WriterID
	for _, session := range sessions {
		lastWriter = max(lastWriter, session.Writer)
		status.Sessions = append(status.Sessions,
			&upgradepb.Participant{Name: session.Name, Version: session.Version, Features: uint64(session.Features)})
	}
	for _, m := range s.replica.MemberFeatures(ctx) {
		status.Nodes = append(status.Nodes,
			&upgradepb.Participant{Name: string(m.ID), Version: m.Version, Features: uint64(m.Features)})
	}
	return status, lastWriter, nil
}
