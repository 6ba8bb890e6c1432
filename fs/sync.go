package fs

import (
	"context"

	"dfs/internal/base/progress"
)

// SyncMount is an fsync of the root directory without a handle. It reports once that an ended session lost changes,
// and makes all other changes durable. With nothing dirty it returns at once, whether or not the cluster answers.
func (s *Server) SyncMount(ctx context.Context) error {
	if err := s.awaitDeferred(ctx); err != nil {
		return err
	}
	if ss := s.cur.Load(); ss != nil { // only a live session has dirty data
		if err := ss.flushChanges(ctx); err != nil {
			return err
		}
	}
	if s.untold.take(uint64(RootIno)) {
		return errLost()
	}
	return nil
}

// flushChanges is flush for the whole mount. In a gap it does not wait for records whose loss costs nothing, such as
// the pool's bookkeeping.
func (ss *session) flushChanges(ctx context.Context) error {
	if ss.be.Away == nil {
		return ss.flush(ctx, 0)
	}
	needed, giveUp := context.WithCancel(ctx)
	defer giveUp()
	defer progress.Follow(needed, func() bool {
		if !ss.inContact() && len(ss.lostInodes()) == 0 {
			giveUp()
		}
		return false
	})()
	err := ss.flush(needed, 0)
	if hasGivenUp := needed.Err() != nil && ctx.Err() == nil; hasGivenUp {
		return nil
	}
	return err
}
