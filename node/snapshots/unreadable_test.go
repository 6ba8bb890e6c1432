package snapshots

import (
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/wire/snapshotpb"
	"dfs/node/catalog"
)

func (c *fakeCluster) damage(key string) {
	c.must(catalog.Commit(c.t.Context(), c.leader, blockstore.CatalogOp{
		Action: blockstore.CatalogPut, Key: key, Value: []byte("{"), IfVersion: blockstore.AnyVersion}))
}

func TestAnUnreadableScheduleWaitsToBeSetAgain(t *testing.T) {
	for _, key := range []string{scheduleKind.Prefix, historyKind.Prefix} {
		simulate(t, allFeatures, func(c *fakeCluster) {
			c.schedule(1, 0, 0)
			c.damage(key)
			applied := c.state.Applied()
			c.sleep(2 * time.Hour)
			if c.state.Applied() != applied {
				t.Errorf("the leader has acted although %s is unreadable", key)
			}
			if text := c.failure().GetError(); !strings.Contains(text, key) || !strings.Contains(text, scheduleRemedy) {
				t.Errorf("the failure is %q", text)
			}
			c.schedule(1, 0, 0)
			c.wantNames("auto-hourly-2000-01-01T02")
			if f := c.failure(); f != nil {
				t.Errorf("after the remedy, the failure is %v", f)
			}
		})
	}
}

func TestTheNextBackupReplacesAnUnreadableRun(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		run := runAt(0, "")
		request := &snapshotpb.LastBackupRunRequest{Place: run.Place}
		c.damage(runPrefix + run.DirectoryId + "/" + run.Place)
		if got, err := c.leader.service.LastBackupRun(c.t.Context(), request); err != nil || got.DirectoryId != "" {
			t.Errorf("the last run is %v, %v", got, err)
		}
		c.must(c.record(run))
		if got, err := c.leader.service.LastBackupRun(c.t.Context(), request); err != nil || got.MountPoint == "" {
			t.Errorf("after a backup, the last run is %v, %v", got, err)
		}
	})
}
