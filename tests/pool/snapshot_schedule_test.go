package pool

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// episodeBytes is the size of the files that fill the pool.
const episodeBytes = 16 * mib

// A box as dfs setup leaves it. Turning on a kind of snapshot stands for the turn of the hour, since the schedule then
// takes one at once.
func TestScheduledSnapshotsOnOneBox(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.LoopDevices)
	s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true, NodeFlags: []string{"--capacity", "64MiB"}})
	b := standbyBox{s, s.Nodes[0]}
	for _, size := range []int64{700, 128, 128} {
		b.a.AddDisk(s.NewExt4Disk(size * mib))
	}
	s.lineSays(enableOnOneBox, "the pool is enabled")
	b.awaitOn(0)
	s.lineFails("snapshot undelete /films", "there is no snapshot.*dfs snapshot schedule")
	pooled := s.fillPool("films", s.PoolStatus().AvailableBytes*7/10)
	s.schedule("hourly")

	b.wantSleepingDisks(func() {
		s.Run("snapshot", "rm", s.schedule("weekly")) // the same log entry as an expiry
		s.Run("snapshot", "schedule", "--weekly", "0")
	})

	must(t, os.RemoveAll(s.mount.Path("films")))
	s.schedule("daily")
	s.WaitPool("snapshots to hold the films", func(p report.Pool) bool { return p.SnapshotBytes >= pooled })
	if free := s.PoolStatus().AvailableBytes; free >= pooled {
		t.Fatalf("%d bytes are free, which is room for a copy", free)
	}
	s.lineFails("snapshot undelete films", "give a path from the root")
	s.lineFails("snapshot undelete /flims", `no snapshot has a removed file at or below "/flims"`)
	s.lineSays("snapshot undelete --dry-run --json /", `"snapshot": "auto-hourly-`)
	s.lineSays("snapshot undelete /films", "^from the snapshot auto-hourly-.*"+fmt.Sprint("brought back: ", len(s.want)+1))
	s.verify("after the undelete")

	must(t, os.RemoveAll(s.mount.Path("films")))
	clear(s.want)
	s.fillPool("series", s.PoolStatus().AvailableBytes)
	advice := s.advice(admin.WarnSnapshots)
	expect.Match(t, "only copy of removed.*dfs snapshot rm auto-hourly-", advice.Next)
	s.lineSays("status", "dfs snapshot rm auto-hourly-")
	s.paste(advice, "dfs snapshot rm")
	s.WaitPool("the space of the films", func(p report.Pool) bool { return p.AvailableBytes >= pooled*9/10 })
	s.fillPool("more", 2*episodeBytes)
	s.verify("after the advice")
	s.Run("fsck")
	s.CheckNoErrorLogged()
}

// fillPool writes at most so many bytes into a new directory, and returns their number once the pool has them.
func (s *site) fillPool(dir string, bytesMax uint64) (written uint64) {
	must(s.t, os.Mkdir(s.mount.Path(dir), 0o755))
	before := s.PoolStatus().UsedBytes
	for ; written+episodeBytes <= bytesMax; written += episodeBytes {
		s.write(fmt.Sprint(dir, "/", written/episodeBytes), episodeBytes)
	}
	s.WaitPool(dir+" to move", func(p report.Pool) bool { return p.Idle && p.UsedBytes >= before+written })
	return written
}

// schedule turns on a kind of snapshot, and returns the name of the first one.
func (s *site) schedule(kind string) (name string) {
	s.Run("snapshot", "schedule", "--"+kind, "4")
	harness.Eventually(s.t, patience, "the first "+kind+" snapshot", func() bool {
		for _, snapshot := range testcluster.Query[[]admin.Snapshot](s.t, s.Cluster, "snapshot", "ls") {
			if strings.HasPrefix(snapshot.Name, "auto-"+kind) {
				name = snapshot.Name
			}
		}
		return name != ""
	})
	return name
}

// settledRequests returns the counts of each disk, once those without the standby have been still for a while.
func (b standbyBox) settledRequests() (counts []requests) {
	const stillFor = 6 * time.Second // ext4 commits its journal after 5 s
	var changed time.Time
	harness.Eventually(b.t, patience, "the disks to rest", func() bool {
		last := counts
		counts = nil
		for _, d := range b.a.Disks {
			device := expect.Value(exec.Command("findmnt", "-no", "SOURCE", "--mountpoint", d.Dir).Output())
			counts = append(counts, (&drive{t: b.t, device: strings.TrimSpace(string(device))}).requests())
		}
		if last == nil || !slices.Equal(last[1:], counts[1:]) {
			changed = time.Now()
		}
		return time.Since(changed) > stillFor
	})
	return counts
}

// wantSleepingDisks checks that the steps reach no disk but the standby's. Earlier writes cause a few late requests, so a
// round that has any is repeated.
func (b standbyBox) wantSleepingDisks(steps func()) {
	before := b.settledRequests()
	for range 3 {
		steps()
		after := b.settledRequests()
		b.t.Logf("the requests of each disk went from %+v to %+v", before, after)
		if slices.Equal(before[1:], after[1:]) && before[0] != after[0] {
			return
		}
		before = after
	}
	b.t.Error("want requests on the first disk, which has the standby, and on no other")
}
