// Package upgrade is the leader's side of dfs upgrade. It reports which features the members and sessions support.
// Its Activator is the only way to activate a feature in a running cluster.
package upgrade

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/upgradepb"
)

type service struct {
	upgradepb.UnimplementedUpgradeServer
	Activator
}

// Register adds the service to a gRPC server that was made with cluster.ServerOptions.
func Register(r grpc.ServiceRegistrar, activator Activator) {
	upgradepb.RegisterUpgradeServer(r, &service{Activator: activator})
}

// Status implements upgradepb.UpgradeServer.
func (s *service) Status(ctx context.Context, _ *upgradepb.StatusRequest) (*upgradepb.StatusResponse, error) {
	sessions, err := s.Locks.Sessions()
	if err != nil {
		return nil, err
	}
	status := &upgradepb.StatusResponse{Supported: uint64(blockstore.SupportedFeatures), Active: uint64(s.active())}
	for _, session := range sessions {
		status.Sessions = append(status.Sessions,
			&upgradepb.Participant{Name: session.Name, Version: session.Version, Features: uint64(session.Features)})
	}
	for _, m := range s.Replica.MemberFeatures(ctx) {
		status.Nodes = append(status.Nodes,
			&upgradepb.Participant{Name: string(m.ID), Version: m.Version, Features: uint64(m.Features)})
	}
	return status, nil
}

// Finish implements upgradepb.UpgradeServer. A node or session in the way is no error, because the command names all of
// them from the status. KindAgain means that a session began meanwhile.
func (s *service) Finish(ctx context.Context, _ *upgradepb.FinishRequest) (*upgradepb.StatusResponse, error) {
	const features = blockstore.SupportedFeatures
	refusal := s.Activate(ctx, Request{Features: features})
	isRefusal := errors.Is(refusal, errors.KindBusy) || errors.Is(refusal, errors.KindAgain)
	if refusal != nil && !isRefusal { // the activation may still commit
		return nil, refusal
	}
	status, err := s.Status(ctx, nil)
	lacks := func(p *upgradepb.Participant) bool { return !blockstore.Features(p.Features).Has(features) }
	if err != nil || slices.ContainsFunc(slices.Concat(status.Nodes, status.Sessions), lacks) {
		return status, err
	}
	return status, refusal
}
