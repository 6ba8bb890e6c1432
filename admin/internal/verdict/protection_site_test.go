package verdict

import (
	"testing"

	"dfs/internal/vocab/protection"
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
