package admin

import (
	"testing"

	"dfs/blockstore/raftstore"
)

// TestMoveWaitsForTheMemberList: a node that has just started replies before it has read its member list.
func TestMoveWaitsForTheMemberList(t *testing.T) {
	f := &fakeCluster{reports: healthyReports("a")}
	report := f.reports["a:1"]
	var members []raftstore.Member
	members, report.Members, report.Role = report.Members, nil, "Follower"
	moved, err := f.dial(t).MoveNodes(t.Context(), func(Event) {
		f.update(func() { report.Members, report.Role = members, "Leader" })
	})
	if moved != 0 || err != nil {
		t.Errorf("%d nodes moved, %v; want none and no error", moved, err)
	}
}
