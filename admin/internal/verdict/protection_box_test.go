package verdict

import (
	"slices"
	"testing"

	"dfs/admin/protection"
	"dfs/pool/report"
)

func TestProtectionAgainstALostBox(t *testing.T) {
	poolIs := func(p report.Pool) func(*Figures) { return func(f *Figures) { f.Pool = &p } }
	waiting := []report.Node{{ID: "b", Disks: []report.Disk{{Waiting: true}}}}
	checkLines(t, protection.Box, map[string]protectionCase{
		"yes: the other boxes have all files":        when(poolIs(report.Pool{Safety: report.Safety{Survives: 1}})).with("b"),
		"no: some data is on one box only":           when(poolIs(report.Pool{})).with("b"),
		"no: the large files are still being spread": when(poolIs(report.Pool{Switching: true})).with("b"),
		"unknown: the leader has not reported it":    when(settling).with("b"),

		"no: all large files (1.0 MiB) would be lost with a | sudo dfs setup": when(
			poolIs(report.Pool{Home: "a", UsedBytes: 1 << 20})).with("b"),
		"no: all large files (1.0 MiB) would be lost with a | dfs pool set --across boxes": when(
			poolIs(report.Pool{Home: "a", UsedBytes: 1 << 20, Nodes: waiting})).with("b"),
	})
	if slices.ContainsFunc(Protection(protectedBox(), noon), func(l protection.Line) bool { return l.Risk == protection.Box }) {
		t.Error("a lone box has the line")
	}
}
