package upgrade

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/lockserver"
)

// Locks is the part of lockserver.Server that an activation uses.
type Locks interface {
	away.Fencer
	Sessions() ([]lockserver.SessionInfo, error)
}

// clearSessions is checkSessions for an activation that nothing else prevents. It first fences the absent sessions that
// lack the feature, unless a present one lacks it too. In a dry run it only leaves them out.
func clearSessions(ctx context.Context, locks Locks, f blockstore.Features, r Request) (blockstore.WriterID, error) {
	sessions, err := locks.Sessions()
	if err != nil {
		return 0, err
	}
	if r.WaitsForAbsent {
		return checkSessions(sessions, f)
	}
	choose := func(absent []uint64) (fenced []uint64) {
		sessions = slices.DeleteFunc(sessions, func(s lockserver.SessionInfo) bool {
			isInTheWay := !s.Features.Has(f) && slices.Contains(absent, uint64(s.Writer))
			if isInTheWay {
				fenced = append(fenced, uint64(s.Writer))
			}
			return isInTheWay
		})
		if _, refusal := checkSessions(sessions, f); refusal != nil || r.DryRun {
			return nil
		}
		return fenced
	}
	hasFenced, err := locks.FenceAbsent(ctx, away.Need{Of: "activation of a feature", Choose: choose})
	if hasFenced && err == nil {
		sessions, err = locks.Sessions() // one may have returned in time
	}
	if err != nil {
		return 0, err
	}
	return checkSessions(sessions, f)
}

// checkSessions names a session that lacks a feature, or returns the highest writer. KindAgain is worth a retry.
func checkSessions(sessions []lockserver.SessionInfo, f blockstore.Features) (last blockstore.WriterID, _ error) {
	for _, s := range sessions {
		if s.Version == "" {
			return 0, errors.New(errors.KindAgain, "session %d (%q) has not reached this leader yet: try again", s.Writer, s.Name)
		} else if !s.Features.Has(f) {
			return 0, errors.New(errors.KindBusy,
				"the mount %q runs dfs %s, which has no %v: upgrade or unmount it first", s.Name, s.Version, f)
		}
		last = max(last, s.Writer)
	}
	return last, nil
}
