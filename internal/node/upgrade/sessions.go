package upgrade

import (
	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/lockserver"
)

// CheckSessions names a session that lacks a feature, or returns the highest writer. KindAgain is worth a retry.
func CheckSessions(sessions []lockserver.SessionInfo, f blockstore.Features) (last blockstore.WriterID, _ error) {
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
