package accounts

import (
	"context"
	"time"

	"dfs/internal/auth/access"
	"dfs/internal/auth/account"
	"dfs/internal/auth/publiclink"
	"dfs/internal/base/errors"
	"dfs/internal/wire/accountpb"
)

// wrongPasswordDelay limits the guesses for one account, from all addresses and shares together.
const wrongPasswordDelay = 250 * time.Millisecond

func errWrong() error { return errors.New(errors.KindPermission, "wrong name, password or key") }

func loginOf(ctx context.Context, e entry) *accountpb.Login {
	return &accountpb.Login{Name: e.Value.Name, Uid: e.Value.UID, Version: e.Version,
		Ticket: e.Value.Ticket(access.CallerName(ctx), e.Version)}
}

// LogIn implements accountpb.AccountsServer.
func (s *service) LogIn(ctx context.Context, in *accountpb.LogInRequest) (*accountpb.Login, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	id := account.ID(string(in.GetName()))
	if len(in.GetPublicKey()) == 0 {
		e, err := s.checkPassword(ctx, id, in.GetPassword())
		if err != nil {
			return nil, err
		}
		return loginOf(ctx, e), nil
	}
	e := accountKind.Get(s.replica, id)
	if !e.Value.Exists() || !e.Value.HasKey(account.Fingerprint(in.GetPublicKey())) {
		return nil, errWrong()
	}
	return loginOf(ctx, e), nil
}

// checkPassword returns the entry of an account that has this password.
func (s *service) checkPassword(ctx context.Context, id string, password []byte) (e entry, _ error) {
	right, err := s.guesses.Check(ctx, id, func() (bool, error) {
		e = accountKind.Get(s.replica, id)
		matches, err := s.matches(ctx, e.Value.Password, password)
		return matches && e.Value.Exists(), err
	})
	if err == nil && !right {
		err = errWrong()
	}
	return e, err
}

// ChangeOwnPassword implements accountpb.AccountsServer.
func (s *service) ChangeOwnPassword(ctx context.Context, in *accountpb.OwnPasswordRequest) (*accountpb.Login, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	if err := account.CheckPassword(string(in.GetNewPassword())); err != nil {
		return nil, err
	}
	e, err := s.checkPassword(ctx, account.ID(in.GetName()), in.GetOldPassword())
	if errors.Is(err, errors.KindPermission) { // an earlier attempt of this call may have made the change
		return s.LogIn(ctx, &accountpb.LogInRequest{Name: []byte(in.GetName()), Password: in.GetNewPassword()})
	}
	if err != nil {
		return nil, err
	}
	err = s.exclusively(ctx, func() error {
		a := e.Value
		if err := s.setCredentials(ctx, &a, in.GetNewPassword(), nil); err != nil {
			return err
		}
		if err := s.store(ctx, a, e.Version); err != nil {
			return err
		}
		e = accountKind.Get(s.replica, e.ID)
		return e.Err
	})
	if err != nil {
		return nil, err
	}
	s.announce(ctx)
	s.audit(ctx, "account changed", e.Value.Name)
	return loginOf(ctx, e), nil
}

// FindEnded implements accountpb.AccountsServer.
func (s *service) FindEnded(ctx context.Context, in *accountpb.Tickets) (*accountpb.Tickets, error) {
	if len(in.GetTickets()) > 2*account.AccountsMax {
		return nil, errors.New(errors.KindInvalid, "%d tickets are more than a share can have", len(in.GetTickets()))
	}
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	ended := &accountpb.Tickets{}
	for _, ticket := range in.GetTickets() {
		if s.hasEnded(ticket, access.CallerName(ctx)) {
			ended.Tickets = append(ended.Tickets, ticket)
		}
	}
	return ended, nil
}

func (s *service) hasEnded(ticket, share string) bool {
	id, _, isLink := publiclink.ParseTicket(ticket)
	if isLink {
		return s.verifier.hasLinkEnded(id, ticket, share)
	}
	e := accountKind.Get(s.replica, id)
	return !e.Value.Accepts(ticket, share, e.Version)
}
