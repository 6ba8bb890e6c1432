package console

import (
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/vocab/lockstate"
)

func TestAbsentSessionsComeLastAndAreAllCounted(t *testing.T) {
	var sessions []admin.Session
	for range sessionRowsMax {
		absent := lockstate.Client{State: lockstate.Absent, AbsentFor: time.Hour}
		sessions = append(sessions, admin.Session{Client: absent, Usage: &admin.SessionUsage{}})
	}
	for _, state := range []lockstate.State{lockstate.Active, lockstate.Unresponsive} {
		sessions = append(sessions, admin.Session{State: state})
	}
	view := sessionsOf(sessions)
	if view.Total != sessionRowsMax+2 || view.Absent != sessionRowsMax {
		t.Errorf("%d of %d sessions are absent", view.Absent, view.Total)
	}
	rows := view.Rows[:3]
	if rows[0].State != lockstate.Unresponsive || rows[1].State != lockstate.Active || rows[2].AbsentFor != time.Hour {
		t.Errorf("the list begins with %+v", rows)
	}
	if rows[2].DirtyBytes != nil {
		t.Error("an absent mount is said to have no dirty data")
	}
}
