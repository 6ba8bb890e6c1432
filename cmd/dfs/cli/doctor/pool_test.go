package doctor

import (
	"testing"

	"dfs/admin"
	"dfs/pool/report"
)

func TestPoolDisks(t *testing.T) {
	s := &admin.Status{
		Faults: []admin.Warning{{Node: "s", Next: "start s"}, {Node: "a", Subject: "2", Next: "replace 2"}},
		Pool: &report.Pool{Nodes: []report.Node{
			{ID: "a", Disks: []report.Disk{{ID: "1", Path: "/srv/1", State: report.OK},
				{ID: "2", State: report.Failed, Problem: "read-only"}, {ID: "3", State: report.OK, RepairedSlots: 4}}},
			{ID: "s", Disks: []report.Disk{{ID: "4", State: report.Offline}}}}}}
	for words, level := range map[string]Level{
		"/srv/1: ok": OK, "read-only replace 2": Problem, "dfs disk drain 3": Warning, "offline start s": Problem,
	} {
		want(t, level, words, func(c check) { checkPool(c, s) })
	}
}
