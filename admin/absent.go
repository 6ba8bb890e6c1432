package admin

import (
	"time"

	"dfs/internal/vocab/lockstate"
)

// AbsentSession is the session of a mount that sleeps, is cut off or has crashed. Its Name comes from the mount.
type AbsentSession struct {
	ID   uint64 `json:"id"`
	Name string `json:"name"`
	// AbsentFor is the time since its lease expired.
	AbsentFor time.Duration `json:"absent_ns"`
}

func absentOf(sessions []Session) (absent []AbsentSession) {
	for _, s := range sessions {
		if s.State == lockstate.Absent {
			absent = append(absent, AbsentSession{ID: s.ID, Name: s.Name, AbsentFor: s.AbsentFor})
		}
	}
	return absent
}
