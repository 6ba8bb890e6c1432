package snapshots

import (
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/fileserver/backlog"
	"dfs/wal"
)

// withBacklog simulates a pooled cluster whose store is half full of data that waits for the pool.
func withBacklog(t *testing.T, script func(c *fakeCluster)) {
	simulate(t, allFeatures|blockstore.FeaturePool, func(c *fakeCluster) {
		c.set(func() {
			c.fillHalf()
			c.backlog = backlog.Status{Bytes: 500 * wal.BlockSize, Known: true, Wait: backlog.WaitPoolDown}
		})
		script(c)
	})
}

// fillHalf uses 500 of 1000 blocks.
func (c *fakeCluster) fillHalf() {
	token := blockstore.Token{1}
	record := wal.Record{AllocDelta: 500}
	for _, cmd := range []blockstore.Command{
		{Kind: blockstore.CmdSetSetting, Name: blockstore.SettingCapacityBlocks, Value: 1000},
		{Kind: blockstore.CmdBeginEpoch, Epoch: 1},
		{Kind: blockstore.CmdOpenWriter, Token: token, Value: uint64(c.state.Features())},
		{Kind: blockstore.CmdAttachWriter, Writer: 1, Token: token, Epoch: 1},
		{Kind: blockstore.CmdReserve, Writer: 1, Token: token, Op: 1, Count: 500},
		{Kind: blockstore.CmdWrite, Writer: 1, Token: token, Epoch: 1, Seq: 1, Record: record.AppendTo(nil)},
	} {
		if res, _ := c.state.Apply(c.state.Applied()+1, cmd); res.Err != nil {
			c.t.Error(res.Err)
		}
	}
}

func (c *fakeCluster) wantWait(until string) {
	c.t.Helper()
	reply, err := c.leader.service.Overview(c.t.Context(), nil)
	c.must(err)
	got := ""
	if nanos := reply.GetWaitsUntilUnixNanos(); nanos != 0 {
		got = time.Unix(0, nanos).UTC().Format("Mon 15:04")
	}
	if got != until || reply.GetFailure() != nil {
		c.t.Fatalf("the schedule waits until %q, want %q; the failure is %v", got, until, reply.GetFailure())
	}
}

func TestLongLivedSnapshotsWaitForMoves(t *testing.T) {
	withBacklog(t, func(c *fakeCluster) {
		c.schedule(1, 1, 1)
		applied := c.state.Applied()
		c.sleep(30 * time.Minute)
		c.wantNames("auto-hourly-2000-01-01T00")
		c.wantWait("Sat 12:00")
		if now := c.state.Applied(); now != applied {
			t.Errorf("the wait has written %d log entries", now-applied)
		}
		c.set(func() { c.backlog.Bytes = 50 * wal.BlockSize })
		c.sleep(postponedRetry)
		c.wantNames("auto-hourly-2000-01-01T00", "auto-daily-2000-01-01", "auto-weekly-1999-W52")
		c.wantWait("")
	})
}

func TestTheWaitIsBoundedAcrossLeaders(t *testing.T) {
	withBacklog(t, func(c *fakeCluster) {
		c.schedule(0, 9, 9)
		c.sleep(11 * time.Hour)
		c.elect(c.nodes[1])
		c.wantNames()
		c.sleep(time.Hour)
		c.wantNames("auto-daily-2000-01-01")
		c.wantWait("Sun 23:50") // the week ends before its two days
		c.sleep(3*day + 12*time.Hour)
		c.wantNames("auto-daily-2000-01-01", "auto-daily-2000-01-02", "auto-weekly-1999-W52", "auto-daily-2000-01-03",
			"auto-daily-2000-01-04", "auto-weekly-2000-W01")
	})
}

func TestAClusterThatSleepsThroughTheDeadlineWaitsNoMore(t *testing.T) {
	withBacklog(t, func(c *fakeCluster) {
		c.schedule(0, 9, 0)
		c.elect(nil)
		c.sleep(day)
		c.elect(c.nodes[1])
		c.wantNames("auto-daily-2000-01-02")
	})
}

func TestANewLeaderCountsTheBacklogFirst(t *testing.T) {
	withBacklog(t, func(c *fakeCluster) {
		counted := c.Backlog()
		c.set(func() { c.backlog = backlog.Status{} })
		c.schedule(0, 9, 0)
		c.sleep(scanWait / 2)
		c.set(func() { c.backlog = counted })
		c.sleep(scanWait)
		c.wantWait("Sat 12:00")
	})
}
