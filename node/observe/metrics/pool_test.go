package metrics

import (
	"strings"
	"testing"

	"dfs/blockstore/raftstore"
	"dfs/pool/report"
	"dfs/tests/support/expect"
)

func examplePool() *report.Pool {
	standby := &report.Standby{State: report.StandbyStopped, LagSeconds: 90, Path: "/srv/private", Problem: "/srv/private hangs"}
	return &report.Pool{Enabled: true, Standby: standby, Nodes: []report.Node{{ID: "s", Up: true, Disks: []report.Disk{
		{ID: "1", State: report.Draining, UsedBytes: 7, Slow: true}, {ID: "1", State: report.Refused},
		{ID: "2", State: report.Failed, Path: "/srv/private", Problem: "/srv/private: I/O error"}}}}}
}

func TestDisksAreExportedWithoutPaths(t *testing.T) {
	text := everything()
	for _, line := range []string{`up{disk="1",node="s"} 1`, `up{disk="2",node="s"} 0`, `used_bytes{disk="1",node="s"} 7`,
		`info{disk="2",node="s",state="failed"} 1`, `slow{disk="1",node="s"} 1`, `slow{disk="2",node="s"} 0`} {
		if !strings.Contains(text, "\ndfs_pool_disk_"+line+"\n") {
			t.Errorf("no line %s", line)
		}
	}
	if strings.Contains(text, "private") {
		t.Error("the metrics have a path")
	}
}

func TestOnlyAWholeStandbyHasALag(t *testing.T) {
	for state, hasLag := range map[report.StandbyState]bool{report.StandbyFollowing: true, report.StandbyStopped: true,
		report.StandbyBuilding: false, report.StandbyMissing: false, report.StandbyOff: false} {
		node := Node{Pool: examplePool(), Status: raftstore.Status{Stats: new(raftstore.Stats)}}
		node.Pool.Standby.State = state
		text := get(routesOf(func() Node { return node }), "/metrics").Body.String()
		expect.Contains(t, text, "\ndfs_pool_standby_info{state=\""+string(state)+"\"} 1\n")
		if strings.Contains(text, "\ndfs_pool_standby_lag_seconds 90\n") != hasLag {
			t.Errorf("%s: the metrics are:\n%s", state, text)
		}
	}
}

func TestSpaceCountsThePool(t *testing.T) {
	text := everything()
	for _, line := range []string{"space_full 1", "space_available_bytes 0", "snapshots_held_bytes 12288"} {
		if !strings.Contains(text, "\ndfs_"+line+"\n") {
			t.Errorf("no line %s", line)
		}
	}
}
