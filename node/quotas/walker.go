package quotas

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/fileserver"
	"dfs/fs"
)

// The leader checks its own state for walks every walkPoll. Failures double that time, up to walkPollMax.
const walkPoll, walkPollMax = time.Second, 30 * time.Second

// RunWalks does the pending walks until ctx ends. It is work for leading.Run, and holds a session only during a walk.
func (s *Service) RunWalks(ctx context.Context) {
	for pause := walkPoll; ; {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-time.After(pause):
		}
		if err := s.walk(ctx); err == nil {
			pause = walkPoll
		} else if ctx.Err() == nil {
			pause = min(2*pause, walkPollMax)
			s.log.Warn("could not finish counting a quota; will retry", "error", err)
		}
	}
}

func (s *Service) walk(ctx context.Context) error {
	var dirs []uint64
	s.replica.View(func(state *blockstore.State, _ uint64) { dirs = slices.Sorted(maps.Keys(state.Quotas().Walks)) })
	if len(dirs) == 0 {
		return nil
	}
	return fileserver.RunJob(ctx, s.peers, "quota walk", s.log, func(files *fs.Server) (failure error) {
		for _, dir := range dirs {
			failure = cmp.Or(failure, files.WalkQuota(ctx, fs.Ino(dir)))
		}
		return failure
	})
}
