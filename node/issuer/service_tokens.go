package issuer

import (
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/wire/enrolpb"
)

func (s *service) CreateToken(ctx context.Context, in *enrolpb.CreateTokenRequest) (*enrolpb.CreateTokenResponse, error) {
	g := in.GetGrant()
	grant := roster.Grant{
		Role: pki.Role(g.GetRole()), UID: g.GetUid(), GID: g.GetGid(), Groups: g.GetGroups(),
		Subtree: g.GetSubtree(), ReadOnly: g.GetReadOnly(),
	}
	peer, err := callerOf(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.checkRole(grant.Role); err != nil {
		return nil, err
	}
	var t token.Token
	_, err = s.change(ctx, func(r *roster.Roster) error {
		creator, err := r.Accept(peer) // a connection outlasts the revocation of its key by a moment
		if err != nil {
			return err
		}
		t, err = r.AddToken(grant, int(in.GetUses()), time.Duration(in.GetTtlNanos()), creator.Name, time.Now())
		if t.Addrs = s.addresses(); err == nil && len(t.Addrs) == 0 {
			return errors.New(errors.KindUnavailable, "node %s is stopping", s.store.node)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("token created", "token", t.Secret.ID(), "role", grant.Role, "by", access.CallerName(ctx))
	return &enrolpb.CreateTokenResponse{Token: t.Encode()}, nil
}

// checkRole keeps the role share out of the roster while a node may be too old to know that role.
func (s *service) checkRole(role pki.Role) (err error) {
	if role != pki.RoleShare || !s.replica.Leadership().Self { // a follower refuses the call anyway
		return nil
	}
	s.replica.View(func(state *blockstore.State, _ uint64) {
		if !state.Features().Has(blockstore.FeatureAccounts) {
			err = errors.New(errors.KindNotSupported, "the role share needs accounts: first run dfs user add NAME")
		}
	})
	return err
}

func (s *service) ListTokens(ctx context.Context, _ *enrolpb.ListTokensRequest) (*enrolpb.ListTokensResponse, error) {
	r, err := s.change(ctx, nil)
	if err != nil {
		return nil, err
	}
	out := new(enrolpb.ListTokensResponse)
	for _, t := range r.Tokens {
		out.Tokens = append(out.Tokens, &enrolpb.Token{
			Id: tokenID(t.Hash), Grant: grantMessage(t.Grant), Creator: t.Creator,
			Expires: t.Expires.Unix(), Expired: !time.Now().Before(t.Expires), Uses: int64(t.Uses), Used: int64(t.Used),
		})
	}
	return out, nil
}

func (s *service) RemoveToken(ctx context.Context, in *enrolpb.RemoveTokenRequest) (*enrolpb.RemoveTokenResponse, error) {
	_, err := s.change(ctx, func(r *roster.Roster) error {
		n := slices.IndexFunc(r.Tokens, func(t roster.Token) bool { return tokenID(t.Hash) == in.GetId() })
		if n < 0 {
			return errors.New(errors.KindNotExist, "no token has the id %.20q: dfs token ls lists the ids",
				token.Redact(in.GetId()))
		}
		r.Tokens = slices.Delete(r.Tokens, n, n+1)
		return nil
	})
	return &enrolpb.RemoveTokenResponse{}, err
}

func tokenID(hash string) string { return hash[:min(len(hash), token.IDDigits)] }
