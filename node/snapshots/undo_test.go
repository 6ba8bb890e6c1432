package snapshots

import (
	"testing"
	"time"
)

func TestUndoSnapshotsExpireWithTheNextWeeklyOne(t *testing.T) {
	const week = 7 * 24 * time.Hour
	simulate(t, allFeatures, func(c *fakeCluster) {
		const restore, repair = "auto-before-restore-2000-01-01T000000Z-2", "auto-before-repair-2000-01-01T000000.000Z"
		const own = "auto-before-restore-of-mine"
		c.schedule(0, 0, 1)
		for _, name := range []string{"before-restore-of-0.8", own, restore, repair} {
			_, err := c.create(name)
			c.must(err)
		}
		c.sleep(week)
		c.wantNames("before-restore-of-0.8", own, restore, repair, "auto-weekly-2000-W01")
		c.sleep(week)
		c.wantNames("before-restore-of-0.8", own, "auto-weekly-2000-W02")
	})
}
