package snapshots

import (
	"fmt"
	"strings"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/wire/snapshotpb"
	"dfs/tests/support/golden"
)

func runAt(place int, unfinished string) *snapshotpb.BackupRun {
	return &snapshotpb.BackupRun{
		DirectoryId: "0123abcd", Place: fmt.Sprintf("%064x", place), MountPoint: "/media/usb", Unfinished: unfinished}
}

func (c *fakeCluster) record(run *snapshotpb.BackupRun) error {
	_, err := c.leader.service.RecordBackupRun(c.t.Context(), run)
	return err
}

func TestOnlyAFirstBackupShowsAsUnfinished(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		for i, name := range []string{"backup-0123abcd-000001", "backup-0123abcd-000002"} {
			c.must(c.record(runAt(i, name)))
			_, err := c.create(name)
			c.must(err)
			c.elect(c.nodes[1-i])
			got, err := c.leader.service.m.Overview()
			c.must(err)
			if first := i == 0; (got.UnfinishedBackup != nil) != first || (got.StalestBackup == nil) != first {
				t.Errorf("during %s: %v", name, got)
			}
		}
		golden.Check(t, "backup-run-v1.hex", c.leader.service.m.runEntries()[0].Stored)
	})
}

func TestGoldenRunThatFailedFsck(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		run := runAt(0, "")
		run.FailedFsckUnixNanos = 1_700_000_000_000_000_000
		c.must(c.record(run))
		golden.Check(t, "backup-run-v1-failed-fsck.hex", c.leader.service.m.runEntries()[0].Stored)
	})
}

func TestGoldenRunThatStaysInTheBox(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		check := func(when string, want bool) {
			if got, err := c.leader.service.m.Overview(); err != nil || got.BackupsStayInBox != want {
				t.Errorf("%s: %v, %v", when, got, err)
			}
		}
		_, err := c.create("backup-0123abcd-000001")
		c.must(err)
		c.must(c.record(runAt(0, "")))
		check("after a run elsewhere", false)
		run := runAt(1, "")
		run.StaysInBox = true
		c.must(c.record(run))
		check("after a run in the box", true)
		golden.Check(t, "backup-run-v1-in-box.hex", c.leader.service.m.runEntries()[0].Stored)
		_, err = c.create("backup-ffffffff-000001")
		c.must(err)
		check("with a directory whose place is unknown", false)
	})
}

func TestBackupRunsAreBounded(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		for i := range runsMax + 1 {
			c.must(c.record(runAt(i, "")))
		}
		c.must(c.record(runAt(runsMax, "")))
		for place, want := range []string{"", "/media/usb"} {
			request := &snapshotpb.LastBackupRunRequest{Place: runAt(place, "").Place}
			if got, err := c.leader.service.LastBackupRun(c.t.Context(), request); err != nil || got.MountPoint != want {
				t.Errorf("place %d: %v, %v", place, got, err)
			}
		}
		for _, run := range []*snapshotpb.BackupRun{{}, runAt(0, strings.Repeat("x", runBytesMax))} {
			if err := c.record(run); !errors.Is(err, errors.KindInvalid) {
				t.Errorf("a bad record gave %v", err)
			}
		}
	})
}
