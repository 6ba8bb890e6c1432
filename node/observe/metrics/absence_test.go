package metrics

import (
	"strings"
	"testing"
	"time"

	"dfs/blockstore/raftstore"
	"dfs/internal/vocab/lockstate"
)

func TestOnlyTheLeaderExportsAbsence(t *testing.T) {
	node := Node{Status: raftstore.Status{Stats: &raftstore.Stats{}}}
	scrape := func() string { return get(routesOf(func() Node { return node }), "/metrics").Body.String() }
	if text := scrape(); strings.Contains(text, "absent 0") {
		t.Errorf("a follower exports:\n%s", text)
	}
	node.Sessions = []lockstate.Session{
		{State: lockstate.Absent, AbsentFor: time.Hour},
		{State: lockstate.Absent, AbsentFor: time.Minute},
		{State: lockstate.Disconnected, Usage: &lockstate.Usage{UnrescuedFiles: 30}},
	}
	text := scrape()
	for _, line := range []string{"sessions_absent 2", "sessions_longest_absence_seconds 3600", "unrescued_files 30"} {
		if !strings.Contains(text, "\ndfs_"+line+"\n") {
			t.Errorf("no line dfs_%s", line)
		}
	}
}
