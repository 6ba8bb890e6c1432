package admin

import (
	"fmt"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/stats"
)

var crawl = stats.Slow{Count: 4, Time: 8 * time.Second, Bytes: 1e6}

func slowTo(r reports, peers ...blockstore.NodeID) {
	for _, p := range peers {
		r["a:1"].Stats.Peers = append(r["a:1"].Stats.Peers, raftstore.PeerStats{Node: p, Slow: crawl})
	}
}

var warningCases = map[string]struct {
	change   func(r reports)
	warnings string
}{
	"nothing":        {func(reports) {}, `^$`},
	"one long sync":  {func(r reports) { r["b:1"].Stats.SlowSync = stats.Slow{Count: 1, Time: time.Minute} }, `^$`},
	"a short streak": {func(r reports) { r["b:1"].Stats.SlowSync = stats.Slow{Count: 9, Time: time.Second} }, `^$`},
	"leader's disk":  {func(r reports) { r["a:1"].Stats.SlowSync = crawl }, `^slow_disk a: .*takes 2s.*dfs node stepdown.*\n$`},
	"follower's disk": {func(r reports) { slowTo(r, "b"); r["b:1"].Stats.SlowSync, r["b:1"].Stats.SlowIntake = crawl, crawl },
		`^slow_disk b: .*\n$`},
	"overworked follower": {func(r reports) { slowTo(r, "b"); r["b:1"].Stats.SlowIntake = crawl }, `^lagging b: node b takes 2s to store.*\n$`},
	"one link":            {func(r reports) { slowTo(r, "c") }, `^slow_link a: the link from node a to node c is slow: 1 Mbit/s.*\n$`},
	"all links":           {func(r reports) { slowTo(r, "b", "c") }, `^slow_link a: the links from node a .*to b.*to c.*stepdown.*\n$`},
	"link to a spinning disk": {func(r reports) {
		slowTo(r, "c")
		r["c:1"].Stats.SlowIntake = stats.Slow{Count: 2000, Time: time.Minute}
	},
		`^slow_link a: .*\n$`},
	"silent peer":     {func(r reports) { slowTo(r, "c"); delete(r, "c:1") }, `^$`},
	"released peer":   {func(r reports) { slowTo(r, "c"); r["c:1"].Stats = nil }, `^slow_link a: .*or its disk is slow`},
	"released leader": {func(r reports) { r["a:1"].Stats = nil }, `^$`},
	"lag":             {func(r reports) { r["b:1"].AppliedIndex = 1000 }, `^lagging b: node b lags by 4000 log entries`},
	"held":            {func(r reports) { r["b:1"].AppliedIndex, r["b:1"].Held = 1000, true }, `^$`},
	"84%":             {func(r reports) { r["a:1"].Space = blockstore.Space{CapacityBlocks: 1e6, UsedBlocks: 84e4} }, `^$`},
	"85%": {func(r reports) { r["a:1"].Space = blockstore.Space{CapacityBlocks: 1e6, UsedBlocks: 85e4} },
		`^filling : .*85% is used, and 585.9 MiB is left`},
	"node's disk":       {func(r reports) { r["c:1"].DeviceUsedBytes, r["c:1"].DeviceFreeBytes = 1<<40, 1<<20 }, `^filling c: .*1.0 MiB free`},
	"fresh certificate": {func(r reports) { r["c:1"].CertificateExpires = time.Now().Add(31 * day) }, `^$`},
	"old certificate":   {func(r reports) { r["c:1"].CertificateExpires = time.Now().Add(9 * day) }, `^certificate c: .*expires in 9 days`},
}

func warningLines(s *Status) (lines string) {
	for _, w := range s.Warnings {
		lines += fmt.Sprintf("%s %s: %s. %s\n", w.Kind, w.Node, w.Cause, w.Next)
	}
	return lines
}

func TestWarnings(t *testing.T) {
	for name, c := range warningCases {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeCluster{reports: healthyReports("a", "b", "c")}
			for _, r := range f.reports {
				r.Stats = new(raftstore.Stats)
			}
			c.change(f.reports)
			s, err := f.dial(t).Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got := warningLines(s); !regexp.MustCompile(c.warnings).MatchString(got) {
				t.Errorf("%s: got\n%swant %s", name, got, c.warnings)
			}
		})
	}
}

func TestWarningsAboutSnapshots(t *testing.T) {
	now := time.Now()
	for want, snapshots := range map[string]SnapshotStatus{
		`^$`: {BackupID: "0123abcd", BackupTime: now.Add(-7 * day)},
		`^backup_overdue : .*9 days old.*backup-0123abcd-\*`:         {BackupID: "0123abcd", BackupTime: now.Add(-9 * day)},
		`^snapshot_schedule : .*since 2001-09-09 .*: no room\..*\n$`: {Error: "no room\nmore", FailingSince: time.Unix(1e9, 0).UTC()},
	} {
		s := &Status{Snapshots: &snapshots}
		if s.addWarnings(now); !regexp.MustCompile(want).MatchString(warningLines(s)) {
			t.Errorf("got\n%swant %s", warningLines(s), want)
		}
	}
}
