package issuer

import (
	"context"
	"encoding/json"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
	"dfs/internal/client/enrol/exchange"
	"dfs/internal/wire/enrolpb"
	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
)

// makeStoragePlace is makePlace for a storage node. Its token can replace only a storage node that is silent.
func (i *Issuer) makeStoragePlace(ctx context.Context, r *roster.Roster, request *exchange.Request) error {
	members := i.replica.Members()
	if m := memberAt(members, request.Address); m != nil {
		return errors.New(errors.KindInvalid, "member %s has the address %s, and nothing was changed: give another "+
			"with --listen; only a token of the role node can replace a member", m.ID, m.Address)
	}
	switch e := r.Named(request.Name); {
	case memberNamed(members, request.Name) != nil || e != nil && e.Role != pki.RoleStorage:
		return errors.New(errors.KindExist, "the node id %s is taken by a member, and nothing was changed: "+
			"choose another with --id; only a token of the role node can replace a member", request.Name)
	case e == nil || !request.Replace:
		return nil
	}
	if err := i.checkSilent(ctx, request.Name); err != nil {
		return err
	}
	r.Remove(request.Name)
	return nil
}

// checkSilent fails unless the leader knows that the storage node has stopped reporting.
func (i *Issuer) checkSilent(ctx context.Context, id string) error {
	leader, _, err := i.peers.Leader(ctx)
	if err != nil {
		return err
	}
	reply, err := poolpb.NewPoolAdminClient(leader).Status(ctx, &poolpb.StatusRequest{})
	if err != nil {
		return err
	}
	var pool report.Pool
	if err := json.Unmarshal(reply.GetReport(), &pool); err != nil {
		return err
	}
	if pool.Settling {
		return errors.New(errors.KindUnavailable, "the leader is new, and does not know yet whether node %s runs", id)
	}
	for _, n := range pool.Nodes {
		if n.ID == id && n.Up {
			return errors.New(errors.KindBusy, "storage node %s still runs at %s, and nothing was changed: "+
				"name the lost node with --id, or leave out --replace to add a node", id, n.Address)
		}
	}
	return nil
}

func (s *service) FetchRoster(_ context.Context, in *enrolpb.FetchRosterRequest) (*enrolpb.FetchRosterResponse, error) {
	known := s.store.known.Load()
	if known.Sequence <= in.GetAfter() {
		return &enrolpb.FetchRosterResponse{}, nil
	}
	encoded, err := known.WithoutTokens().Encode()
	return &enrolpb.FetchRosterResponse{Roster: encoded}, err
}
