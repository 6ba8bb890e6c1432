package repair

import (
	"slices"
	"testing"

	"dfs/admin"
	"dfs/fs/fsck"
)

func TestRunGoesOnAfterARemovedInode(t *testing.T) {
	const removed, repairable, stubborn = 1, 2, 3
	var tried []uint64
	_, err := alternate(func() (*admin.FsckReport, error) {
		return &admin.FsckReport{Repairs: []fsck.Repair{{Ino: min(uint64(len(tried))+1, stubborn)}}}, nil
	}, func(report *admin.FsckReport) (bool, error) {
		tried = append(tried, report.Repairs[0].Ino)
		return report.Repairs[0].Ino == repairable, nil
	})
	if err != nil || !slices.Equal(tried, []uint64{removed, repairable, stubborn}) {
		t.Error(tried, err)
	}
}
