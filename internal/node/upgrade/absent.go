package upgrade

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/vocab/away"
	"dfs/lockserver"
)

// Locks is the part of lockserver.Server that an activation uses.
type Locks interface {
	away.Fencer
	Sessions() ([]lockserver.SessionInfo, error)
}

// ClearSessions is CheckSessions for an activation that nothing else prevents. It first fences the absent sessions that
// lack the feature, unless a present one lacks it too. With dryRun it only leaves them out.
func ClearSessions(ctx context.Context, locks Locks, f blockstore.Features, dryRun bool) (blockstore.WriterID, error) {
	sessions, err := locks.Sessions()
	if err != nil {
		return 0, err
	}
	choose := func(absent []uint64) (fenced []uint64) {
		sessions = slices.DeleteFunc(sessions, func(s lockserver.SessionInfo) bool {
			isInTheWay := !s.Features.Has(f) && slices.Contains(absent, uint64(s.Writer))
			if isInTheWay {
				fenced = append(fenced, uint64(s.Writer))
			}
			return isInTheWay
		})
		if _, refusal := CheckSessions(sessions, f); refusal != nil || dryRun {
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
	return CheckSessions(sessions, f)
}
