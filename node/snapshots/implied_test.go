package snapshots

import (
	"context"
	"testing"
	"time"

	"dfs/tests/support/golden"
)

func TestAnImpliedScheduleAwaitsTheFirstFile(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		m, began := c.leader.service.m, time.Now()
		c.must(m.ImplySchedule(c.t.Context()))
		golden.Check(t, "implied-v1.hex", impliedKind.Get(m.replica, "").Stored)
		c.must(m.AwaitFirstFile(c.t.Context(), func(context.Context) bool { return time.Since(began) >= time.Hour }))
		if keep, _, _ := m.loadSchedule(); keep[hourly] != 24 || time.Since(began) != time.Hour {
			t.Errorf("after %v, the schedule is %v", time.Since(began), keep)
		}
		c.must(m.AwaitFirstFile(c.t.Context(), nil)) // a later term runs it although all files are deleted
	})
}

func TestAChosenScheduleIsNeitherReplacedNorHeldBack(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		m := c.leader.service.m
		c.must(m.ImplySchedule(c.t.Context()))
		c.schedule(0, 0, 0)
		c.must(m.ImplySchedule(c.t.Context()))
		c.must(m.AwaitFirstFile(c.t.Context(), nil))
		if keep, _, _ := m.loadSchedule(); keep[hourly] != 0 {
			t.Errorf("the schedule is %v", keep)
		}
	})
}
