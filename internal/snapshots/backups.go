package snapshots

import (
	"regexp"

	"dfs/blockstore"
	"dfs/internal/wire/snapshotpb"
)

// backupName matches the snapshots that package backup takes. The group is the id of the backup directory.
var backupName = regexp.MustCompile(`^backup-([0-9a-f]{8})-[0-9]{6,}$`)

// stalestBackup finds the backup directory that has gone longest without a finished backup, or returns nil. list is
// oldest first. A finished backup removes its directory's older snapshots, and an unfinished one does not. So the
// oldest snapshot of a directory dates its last finished backup.
func stalestBackup(list []blockstore.Snapshot) *snapshotpb.Backup {
	for _, s := range list {
		if match := backupName.FindStringSubmatch(s.Name); match != nil {
			return &snapshotpb.Backup{DirectoryId: match[1], UnixNanos: s.Time.UnixNano()}
		}
	}
	return nil
}
