package metrics

import (
	"strings"
	"testing"

	"dfs/internal/pool/report"
)

func examplePool() *report.Pool {
	return &report.Pool{Enabled: true, Nodes: []report.Node{{ID: "s", Up: true, Disks: []report.Disk{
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

func TestSpaceCountsThePool(t *testing.T) {
	text := everything()
	for _, line := range []string{"space_full 1", "space_available_bytes 0", "snapshots_held_bytes 12288"} {
		if !strings.Contains(text, "\ndfs_"+line+"\n") {
			t.Errorf("no line %s", line)
		}
	}
}
