package snapshots

import (
	"testing"
	"time"
)

func TestUndoSnapshotsExpireWithTheNextWeeklyOne(t *testing.T) {
	const week = 7 * 24 * time.Hour
	simulate(t, allFeatures, func(c *fakeCluster) {
		c.schedule(0, 0, 1)
		for _, name := range []string{"before-restore-of-0.8", "auto-before-restore-1", "auto-before-repair-1"} {
			_, err := c.create(name)
			c.must(err)
		}
		c.sleep(week)
		c.wantNames("before-restore-of-0.8", "auto-before-restore-1", "auto-before-repair-1", "auto-weekly-2000-W01")
		c.sleep(week)
		c.wantNames("before-restore-of-0.8", "auto-weekly-2000-W02")
	})
}
