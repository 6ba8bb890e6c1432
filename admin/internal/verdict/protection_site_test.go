package verdict

import (
	"testing"

	"dfs/admin/protection"
	"dfs/internal/client/backupjob"
	"dfs/internal/wire/snapshotpb"
)

func TestWhatStaysInTheBoxBurnsWithIt(t *testing.T) {
	checkLines(t, protection.SiteLoss, map[string]protectionCase{
		"no: no backup leaves its box | sudo dfs setup": when(func(f *Figures) { f.BackupJobs[0].ServerIsLocal = true }),
		"no: the key of job j is still in /srv/key": when(func(f *Figures) {
			f.BackupJobs[0].KeyFile = "/srv/key"
			f.KeysOnBox = map[string]bool{"j": true}
		}),
		"yes: job j sent a backup 9 hours ago": when(func(f *Figures) { f.BackupJobs[0].KeyFile = "/srv/key" }),
	})
}

func TestABackupByHandInTheBoxBurnsWithIt(t *testing.T) {
	checkLines(t, protection.SiteLoss, map[string]protectionCase{
		"no: no backup leaves its box | sudo dfs setup": when(func(f *Figures) {
			f.BackupJobs = []backupjob.Job{}
			f.Snapshots.StalestBackup, f.Snapshots.BackupsStayInBox = &snapshotpb.Backup{}, true
		}),
	})
}

func TestABackupOnAMountedShareLeavesTheBox(t *testing.T) {
	onShare := func(isLocal bool) protectionCase {
		return when(func(f *Figures) {
			f.BackupJobs[0].Target = "/mnt/nas/dfs"
			f.BackupJobs[0].Place = backupjob.Place{IsMountedShare: true, ServerIsLocal: isLocal}
		})
	}
	checkLines(t, protection.SiteLoss, map[string]protectionCase{
		"yes: job j sent a backup 9 hours ago":          onShare(false),
		"no: no backup leaves its box | sudo dfs setup": onShare(true),
	})
}

func TestABackupThatLeavesTheBoxUnencryptedIsNamed(t *testing.T) {
	checkLines(t, protection.SiteLoss, map[string]protectionCase{
		"yes: job j sent a backup 9 hours ago; job j is not encrypted": when(func(f *Figures) {
			f.BackupJobs[0].Recipients = "0000"
		}),
		"no: no backup leaves its box | sudo dfs setup": when(func(f *Figures) {
			f.BackupJobs[0].Recipients = "0000"
			f.BackupJobs[0].ServerIsLocal = true
		}),
	})
}
