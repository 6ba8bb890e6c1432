package snapshots

import (
	"testing"
	"time"
)

// shiftClock makes the leader's wall clock differ from virtual time by offset.
func (c *fakeCluster) shiftClock(offset time.Duration) {
	c.set(func() { c.leader.service.m.wallClock = func() time.Time { return time.Now().Add(offset) } })
}

func TestScheduleWaitsForTheClock(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		c.shiftClock(time.Until(time.Unix(0, 0)))
		c.schedule(0, 1, 0)
		c.sleep(5 * time.Second)
		c.wantNames()
		c.shiftClock(0)
		c.sleep(runEvery)
		c.wantNames("auto-daily-2000-01-01")

		c.sleep(2 * day)
		c.shiftClock(-day) // the machine boots with the last time that it has saved
		c.sleep(clockWait - runEvery)
		c.wantNames("auto-daily-2000-01-03")
	})
}

func TestSnapshotFromTheFutureDoesNotStopTheSchedule(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		c.shiftClock(200 * day)
		c.schedule(3, 0, 0)
		c.shiftClock(0)
		c.sleep(time.Hour)
		c.wantNames("auto-hourly-2000-07-19T00", "auto-hourly-2000-01-01T00", "auto-hourly-2000-01-01T01")
	})
}
