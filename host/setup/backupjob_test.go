package setup

import (
	"testing"

	"dfs/admin"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

func TestAListOfFoldersNeedsUpgradedMembers(t *testing.T) {
	member := func(id, version string) admin.Node {
		return admin.Node{ID: id, Details: &raftstore.Status{Version: version}}
	}
	members := []admin.Node{member("a", "0.9.0+abc1234"), member("b", "0.10.0"), {ID: "silent"}, member("d", "v0.8.1")}
	var j admin.BackupJob
	expect.NoError(t, checkLeaveOut(j, members))
	j.LeaveOut = []string{"/films"}
	expect.NoError(t, checkLeaveOut(j, members[:3]))
	expect.Error(t, checkLeaveOut(j, members), errors.KindNotSupported, "first upgrade node d (dfs v0.8.1)")
}
