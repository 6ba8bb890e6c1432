package filerpc

import (
	"slices"
	"testing"

	"dfs/fs/fsck"
)

func TestOldClientGetsItsOwnRepairsFirst(t *testing.T) {
	repairs := []fsck.Repair{{Action: fsck.ListOrphan}, {Action: fsck.Reattach}, {Action: fsck.MoveCharge}}
	if got := forOldClient(repairs); !slices.Equal(got, repairs[1:]) {
		t.Error(got)
	}
	if got := forOldClient(repairs[:1]); len(got) != 1 {
		t.Error("nothing makes the client ask for a newer dfs")
	}
}
