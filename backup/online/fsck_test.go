package online

import (
	"testing"

	"dfs/admin"
	"dfs/fs/fsck"
)

func TestOnlyCopiedProblemsCount(t *testing.T) {
	report := &admin.FsckReport{Problems: []admin.FsckProblem{{Kind: string(fsck.UnreachableData)}}}
	if damage, err := firstCopiedProblem(report); damage != "" || err != nil {
		t.Errorf("a disk that is away: %q, %v", damage, err)
	}
	report.Omitted = 1
	if _, err := firstCopiedProblem(report); err == nil {
		t.Error("a backup passes with an unknown problem")
	}
	report.Problems = append(report.Problems, admin.FsckProblem{Kind: string(fsck.BadDir), Ino: 7, Text: "a\nb"})
	if damage, err := firstCopiedProblem(report); damage != `bad directory: inode 7: a\nb` || err != nil {
		t.Errorf("a damaged directory: %q, %v", damage, err)
	}
}

func TestABackupOfZeroedFilesDoesNotPass(t *testing.T) {
	report := &admin.FsckReport{Losses: []fsck.Loss{{Problem: fsck.Problem{Kind: fsck.ZeroedData}}}}
	if damage, _ := firstCopiedProblem(report); damage == "" {
		t.Error("a prune would remove the last backup that has their data")
	}
}
