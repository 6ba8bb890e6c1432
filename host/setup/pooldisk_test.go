package setup

import (
	"testing"

	"dfs/admin"
	"dfs/pool/report"
)

func TestAReportOfOneDiskIsNotAll(t *testing.T) {
	pool := &admin.Pool{Nodes: []admin.PoolNode{{ID: "box1", Disks: []report.Disk{{Path: "/b"}}}}}
	if listsDisks(pool, "box1", []string{"/a", "/b"}) || listsDisks(pool, "box2", []string{"/b"}) {
		t.Error("an unlisted disk passes for listed")
	}
	if !listsDisks(pool, "box1", []string{"/b"}) || !listsDisks(pool, "box2", nil) {
		t.Error("setup would wait for nothing")
	}
}
