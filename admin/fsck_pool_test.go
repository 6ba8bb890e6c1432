package admin

import (
	"testing"

	"dfs/fs/fsck"
)

func TestTheLossesOfAReleasedNodeComeFromItsProblems(t *testing.T) {
	r := FsckReport{Omitted: 200, Problems: []FsckProblem{
		{Kind: string(fsck.LinkCount), Ino: 7}, {Kind: string(fsck.BadPointer)}, {Kind: string(fsck.LostData), Ino: 8, Path: "/a"}}}
	r.setLosses(nil, false)
	if len(r.Losses) != 1 || r.Losses[0].Path != "/a" || !r.LossesOmitted {
		t.Errorf("%+v", r)
	}
}
