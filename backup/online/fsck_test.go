package online

import (
	"testing"

	"dfs/admin"
	"dfs/backup/archive"
	"dfs/fs/fsck"
)

func TestOnlyCopiedProblemsCount(t *testing.T) {
	report := &admin.FsckReport{Problems: []admin.FsckProblem{{Kind: string(fsck.UnreachableData)}}}
	if damage, err := firstCopiedProblem(report, archive.LeftOut{}); damage != "" || err != nil {
		t.Errorf("a disk that is away: %q, %v", damage, err)
	}
	report.Omitted = 1
	if _, err := firstCopiedProblem(report, archive.LeftOut{}); err == nil {
		t.Error("a backup passes with an unknown problem")
	}
	report.Problems = append(report.Problems, admin.FsckProblem{Kind: string(fsck.BadDir), Ino: 7, Text: "a\nb"})
	if damage, err := firstCopiedProblem(report, archive.LeftOut{}); damage != `bad directory: inode 7: a\nb` || err != nil {
		t.Errorf("a damaged directory: %q, %v", damage, err)
	}
}

func TestABackupOfZeroedFilesDoesNotPass(t *testing.T) {
	report := &admin.FsckReport{Losses: []fsck.Loss{{Kind: fsck.ZeroedData}}}
	if damage, _ := firstCopiedProblem(report, archive.LeftOut{}); damage == "" {
		t.Error("a prune would remove the last backup that has their data")
	}
}

func TestZerosInALeftOutFileAreNoDamage(t *testing.T) {
	report := &admin.FsckReport{Losses: []fsck.Loss{{Kind: fsck.ZeroedData, Ino: 7}}}
	for leftOut, isSound := range map[uint64]bool{7: true, 8: false} {
		if damage, _ := firstCopiedProblem(report, archive.LeftOut{Inodes: []uint64{leftOut}}); (damage == "") != isSound {
			t.Errorf("with inode %d left out, the damage is %q", leftOut, damage)
		}
	}
}
