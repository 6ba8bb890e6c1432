package encryption

import (
	"context"
	"time"

	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/wire/encryptionpb"
	"dfs/node/unlock"
)

// askLeaderWait bounds the search for the leader, and the call.
const askLeaderWait = 5 * time.Second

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
			sequence, err := s.askLeader(ctx)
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

// askLeader returns the sequence of the leader's roster. It accepts only the leader that the replica follows. The term of
// that leader is at least that of each entry in this node's log, so it is no deposed leader that has missed one of them.
func (s *Service) askLeader(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, askLeaderWait)
	defer cancel()
	conn, leader, err := s.opt.Peers.Leader(ctx)
	if err != nil {
		return 0, err
	}
	state, err := encryptionpb.NewEncryptionClient(conn).Member(ctx, &encryptionpb.MemberRequest{})
	if err == nil && state.Node != string(s.opt.Followed()) {
		err = errors.New(errors.KindNotLeader, "this member does not follow node %s", state.Node)
	}
	s.opt.Peers.Failed(leader.Address, err)
	return state.GetSequence(), err
}
