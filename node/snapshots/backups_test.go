package snapshots

import (
	"testing"
	"time"

	"dfs/blockstore"
)

func TestAnUnfinishedBackupDoesNotCount(t *testing.T) {
	var list []blockstore.Snapshot
	for i, name := range []string{"backup-by-hand", "backup-0123abcd-000007", "backup-99999999-000001", "backup-0123abcd-000008"} {
		list = append(list, blockstore.Snapshot{Name: name, Time: time.Unix(0, int64(i))})
	}
	if b, _ := stalestBackups(list, nil); b.GetDirectoryId() != "0123abcd" || b.GetUnixNanos() != 1 {
		t.Errorf("got %v", b)
	}
	if b, _ := stalestBackups(list[:1], nil); b != nil {
		t.Errorf("a user's snapshot counts as a backup: %v", b)
	}
}
