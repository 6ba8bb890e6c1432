package encryption

import (
	"context"

	"dfs/internal/auth/roster"
	"dfs/internal/base/retry"
	"dfs/internal/node/unlock"
)

// Roster is an unlock.RosterSource. The roster is unconfirmed until it is as new as the one that ConfirmRoster has seen.
func (s *Service) Roster() (*roster.Roster, error) {
	r, err := s.opt.Rosters.SaveRoster()
	if confirmed := s.leaderSequence.Load(); confirmed == 0 || r.Sequence < confirmed {
		return r, unlock.ErrUnconfirmed
	}
	return r, err
}

// ConfirmRoster returns when a leader has said how new its roster is, or when ctx ends. Once is enough, because a
// running node's roster never goes back.
func (s *Service) ConfirmRoster(ctx context.Context) {
	for {
		pause := disabledPause
		if s.settings() != nil {
			sequence, err := s.opt.LeaderSequence(ctx)
			if err == nil {
				s.leaderSequence.Store(sequence)
				return
			}
			pause = confirmPause
		}
		if retry.Sleep(ctx, pause) != nil {
			return
		}
	}
}
