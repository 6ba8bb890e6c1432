package verdict

import (
	"fmt"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/client/backupjob"
	"dfs/pool/report"
	"dfs/tests/support/expect"
)

// oneBox has a pool across three disks of member a, whose store is mirrored.
func oneBox(members ...blockstore.NodeID) *Figures {
	p := newPooledCluster()
	p.reports = healthyReports(members...)
	p.reports["a:1"].ActiveFeatures = blockstore.FeatureCatalog | blockstore.FeaturePool
	p.reports["a:1"].Space.CapacityBlocks = 1e6
	p.stripe()
	p.Home, p.MirroredStore = "a", "a"
	p.Safety.Survives, p.SurvivesDisks = 0, 1
	p.Nodes = []report.Node{{ID: "a", Up: true,
		Disks: []report.Disk{{ID: "d1", State: report.OK}, {ID: "d2", State: report.OK}, {ID: "d3", State: report.OK}}}}
	return p.figures()
}

func addWaitingBox(f *Figures) {
	f.Pool.Nodes = append(f.Pool.Nodes, report.Node{ID: "b", Up: true, Disks: []report.Disk{{State: report.OK, Waiting: true}}})
}

func backUpBeside(sharer string) func(*Figures) {
	return func(f *Figures) {
		f.Pool.MirroredStore = ""
		f.BackupJobs = []backupjob.Job{{Node: "a", LastGood: time.Unix(0, 0), Due: time.Now().Add(day), SharesDriveWith: sharer}}
	}
}

// The patterns match the summary, followed by a line for each warning.
var homeVerdictCases = map[string]struct {
	others []blockstore.NodeID
	change func(f *Figures)
	want   string
}{
	"a mirror": {change: func(*Figures) {},
		want: `^healthy: the only node is up; 1 more of the pool's disks may fail; the store relies on its mirror$`},
	"a backup job": {change: func(f *Figures) {
		f.Pool.MirroredStore = ""
		f.BackupJobs = []backupjob.Job{{Node: "a", LastGood: time.Unix(0, 0), Due: time.Now().Add(day)}}
	}, want: `^healthy: .*if the store's disk dies, the changes since the backup of 1970-01-01 00:00 UTC are lost$`},
	"a mirror of one drive": {change: func(f *Figures) { f.Pool.UnmirroredDrive = "sda" },
		want: `^healthy: .*no second copy\nstore_not_mirrored: .*one drive, sda.*--store-is-mirrored=false.*$`},
	"a backup beside the store": {change: backUpBeside(backupjob.TheStore),
		want: `^healthy: .*no second copy\nbackup_job_shared_drive: .*of the store.*\nstore_unprotected: .*backup job add.*$`},
	"a backup on a pool disk": {change: backUpBeside("/srv/disk 1"),
		want: `^healthy: .*no second copy\nbackup_job_shared_drive: .*pool disk '/srv/disk 1'.*\nstore_unprotected: .*$`},
	"a backup beside one of three stores": {others: []blockstore.NodeID{"b", "c"}, change: backUpBeside(backupjob.TheStore),
		want: `^healthy: .*$`},
	"the mirror of a former member": {change: func(f *Figures) { f.Pool.MirroredStore = "z" },
		want: `^healthy: .*no second copy\nstore_unprotected: .*backup job add.*pool set --store-is-mirrored`},
	"a dead disk": {change: func(f *Figures) {
		f.Pool.SurvivesDisks, f.Pool.Safety.DegradedSegments, f.Pool.Work.Blocked = 0, 1, "no disk"
	}, want: `^degraded: .*; one more failed disk can lose data\. Next: add a disk .*a disk of its own in node a$`},
	"a shared drive": {change: func(f *Figures) {
		f.Pool.Nodes[0].Disks[0].SharesDriveWith, f.Pool.Nodes[0].Disks[1].SharesDriveWith = "d2", "d1"
	}, want: `^healthy.*\nshared_drive: the disks d1 and d2 .*disk drain d2.*$`},
	"waiting disks": {others: []blockstore.NodeID{"b", "c"}, change: addWaitingBox,
		want: `^healthy: all 3 .*may fail, but not node a.*\ndisks_waiting: the disks of b .*pool set --across boxes -c`},
	"too few boxes for parity 2": {others: []blockstore.NodeID{"b"}, change: func(f *Figures) {
		addWaitingBox(f)
		f.Pool.Copies, f.Pool.Parity = 3, 2
	}, want: `^healthy: .*may fail, but no node\n.*pool set --across boxes --parity 1`},
	"a home without disks": {change: func(f *Figures) { f.Pool.Home = "z" }, want: `pool set --across disks --on a`},
	"a switch": {others: []blockstore.NodeID{"b", "c"}, change: func(f *Figures) { f.Pool.Home, f.Pool.Switching = "", true },
		want: `^healthy: all 3 nodes are up; 1 more of the pool's disks may fail, but no node until the pool is converted$`},
	"a switch without room": {change: func(f *Figures) { f.Pool.Switching, f.Pool.Work.ConvertWaits = true, "too full" },
		want: `^healthy.*\nswitch_waits: .*too full`},
}

func TestVerdictsWithAHomeNode(t *testing.T) {
	for name, c := range homeVerdictCases {
		t.Run(name, func(t *testing.T) {
			f := oneBox(append([]blockstore.NodeID{"a"}, c.others...)...)
			c.change(f)
			expect.Match(t, c.want, summaryAndWarnings(f))
		})
	}
}

func summaryAndWarnings(f *Figures) string {
	j := Judge(f, time.Now())
	text := j.Summary()
	for _, w := range j.Warnings {
		text += fmt.Sprintf("\n%s: %s. Next: %s", w.Kind, w.Cause, w.Next)
	}
	return text
}
