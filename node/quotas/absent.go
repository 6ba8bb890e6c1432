package quotas

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/quota"
)

// fenceHolders fences the absent sessions whose allowances keep a claim from being granted, and reports whether there
// were any. The allowances of the other sessions do not count, because a recall frees them.
func (s *Service) fenceHolders(ctx context.Context, asking blockstore.Session, claim quota.Claim) (bool, error) {
	choose := func(absent []uint64) (fenced []uint64) {
		s.replica.View(func(state *blockstore.State, _ uint64) {
			if state.Authenticate(asking) == nil {
				fenced = away.Fewest(absent, func(staying []uint64) bool { return state.Quotas().FitsBeside(claim, staying) })
			}
		})
		return fenced
	}
	return s.locks.FenceAbsent(ctx, away.Need{Of: "quota allowance", Choose: choose})
}

// releaseOrphans frees the unlinked files of fenced sessions, and reports whether there were any. The leader does not know
// which quotas they count against.
func (s *Service) releaseOrphans(ctx context.Context, asking blockstore.Session) bool {
	var refusal error
	s.replica.View(func(state *blockstore.State, _ uint64) { refusal = state.Authenticate(asking) })
	kept := s.locks.KeptOrphans()
	if refusal != nil || len(kept.Writers()) == 0 {
		return false
	}
	kept.Release(ctx)
	return true
}
