package verdict

import (
	"testing"
	"time"

	"dfs/pool/report"
	"dfs/tests/support/expect"
)

var (
	following   = report.Standby{State: report.StandbyFollowing, Disk: "d1", Path: "/srv/disk1", LagSeconds: 1}
	building    = report.Standby{State: report.StandbyBuilding, Disk: "d1", Path: "/srv/disk1"}
	switchedOff = report.Standby{State: report.StandbyOff}
	missing     = report.Standby{State: report.StandbyMissing, RoomBytes: 3 << 30, Problem: "no disk has room\nmore"}
)

func stoppedFor(seconds uint64) report.Standby {
	return report.Standby{State: report.StandbyStopped, Disk: "d1", StoppedSeconds: seconds, Problem: "it \x1b hangs"}
}

func catchingUp(seconds uint64) report.Standby {
	return report.Standby{State: report.StandbyCatchingUp, Disk: "d1", LagSeconds: seconds}
}

func mirror(f *Figures) { f.Pool.MirroredStore = "a" }

func falseMirror(f *Figures) { f.Pool.MirroredStore, f.Pool.UnmirroredDrive = "a", "sda" }

func failFirstDisk(f *Figures) {
	f.Pool.Nodes[0].Disks[0] = report.Disk{ID: "d1", Path: "/srv/disk1", State: report.Failed}
}

// The box has neither a mirror nor a backup job. The patterns match the summary, followed by a line for each warning.
var standbyVerdictCases = map[string]struct {
	standby report.Standby
	change  func(f *Figures)
	want    string
}{
	"following": {standby: following,
		want: `^healthy: the only node is up; 1 more of .* may fail; if the store's disk dies, its standby has all synced changes$`},
	"following, with a backup job": {following, backUpBeside(""), `^healthy: .*its standby has all synced.*$`},
	"following, with a mirror":     {following, mirror, `^healthy: .*relies on its mirror, and has a standby$`},
	"following, with a mirror of one drive": {following, falseMirror,
		`^healthy: .*standby has all synced.*\nstore_not_mirrored: .*to rely on the standby instead, run: .*=false.*$`},
	"moving": {following, func(f *Figures) { f.Pool.Standby.MovingTo = "/srv/disk2" }, `^healthy: .*has all synced.*$`},
	"unable to move": {following, func(f *Figures) { f.Pool.Standby.Problem = "no other disk has room" },
		`^healthy: .*has all synced.*\nstandby_cannot_move: .* on disk d1: no other disk has room\. Next: add a disk .*--standby DIR.*$`},

	"off": {standby: switchedOff,
		want: `^healthy: .*no second copy\nstore_unprotected: .*Next: keep a standby with dfs pool set --standby auto.*job add.*$`},
	"off, with a mirror":     {switchedOff, mirror, `^healthy: .*relies on its mirror$`},
	"off, with a backup job": {switchedOff, backUpBeside(""), `^healthy: .*since the backup of .*$`},
	"building": {standby: building,
		want: `^healthy: .*no second copy\nstore_unprotected: .*Next: wait for its standby, which is being built.*$`},
	"building, with a mirror": {building, mirror, `^healthy: .*relies on its mirror$`},

	"missing": {standby: missing,
		want: `^healthy: .*no second copy\nstore_unprotected: .*no standby either: no disk has room\. Next: .*3.0 GiB free.*job add.*$`},
	"missing, with a mirror": {missing, mirror,
		`^healthy: .*mirror\nstandby_missing: the store has no standby: no disk has room\. Next: .*3.0 GiB.*--standby off.*$`},
	"missing, with a backup job":             {missing, backUpBeside(""), `^healthy: .*backup of .*\nstandby_missing: .*$`},
	"missing, with a mirror of one drive":    {missing, falseMirror, `^healthy: .*\nstore_not_mirrored: .*\nstandby_missing: .*$`},
	"missing, in a pool across boxes":        {missing, func(f *Figures) { f.Pool.Home = "" }, `^healthy: .*\nstandby_missing: .*$`},
	"missing before the disks have reported": {missing, func(f *Figures) { f.Pool.Settling = true }, `not known yet\. Next: .*$`},

	"with fast commits": {following, func(f *Figures) { f.Pool.Standby.FastCommits = true },
		`^healthy: .*fast commits lose the last changes, even synced ones$`},
	"catching up": {standby: catchingUp(299), want: `^healthy: .*the changes that its standby lacks are lost$`},
	"catching up for long": {standby: catchingUp(300),
		want: `^healthy: .*\nstandby_behind: .* d1 lacks the changes of the last 5 minutes\. Next: .*--standby DIR.*$`},

	"stopped": {standby: stoppedFor(29),
		want: `^healthy: .*the changes that its standby lacks are lost\nstandby_stopped: .* disk d1 .*may damage older ` +
			`files: it \\x1b hangs\. Next: check that disk.*--standby DIR.*$`},
	"stopped for 30 s": {standby: stoppedFor(30),
		want: `^degraded: the store's standby .* no progress for 30 ?s.*would lose the newer.*; 1 more of .*Next: check that disk.*$`},
	"stopped, with a successor": {stoppedFor(3600), func(f *Figures) { f.Pool.Standby.MovingTo = "/srv/disk1" },
		`^degraded: .*Next: wait for the new standby.*$`},
	"stopped on a failed disk": {stoppedFor(300), failFirstDisk,
		`^degraded: .*disk d1 of node a has failed; the store's standby .*Next: check it \(dmesg\); to replace it.*$`},
	"newer than an old store": {stoppedFor(300), func(f *Figures) {
		f.Pool.Safety.NewerDisk, f.Pool.Standby.AdoptCommand = "d1", "dfs node adopt --data /srv/dfs"
	}, `^degraded: CRITICAL: the pool's disks hold [^;]*cannot be read; [^;]*\. Next: on node a, run: dfs node adopt --data /srv/dfs$`},
	"no newer than an old store": {stoppedFor(300), func(f *Figures) { f.Pool.Safety.NewerDisk = "d1" },
		`^degraded: CRITICAL: [^;]*read-only; [^;]*\. Next: if a newer store exists[^;]*; to go on.*$`},
	"out of an old store's reach": {stoppedFor(300), func(f *Figures) { f.Pool.Safety.NewerDisk = "d2"; failFirstDisk(f) },
		`^degraded: CRITICAL: .*Next: .*first bring back each pool disk .*newer standby; to go on.*$`},
}

func boxWithStandby(s report.Standby) *Figures {
	f := oneBox("a")
	f.Pool.MirroredStore = ""
	f.Pool.Standby = &s
	return f
}

func TestVerdictsWithAStandby(t *testing.T) {
	for name, c := range standbyVerdictCases {
		t.Run(name, func(t *testing.T) {
			f := boxWithStandby(c.standby)
			if c.change != nil {
				c.change(f)
			}
			expect.Match(t, "(?-s)"+c.want, summaryAndWarnings(f)) // so that a further warning fails
		})
	}
}

// Notifications tell problems apart by these fields, and would take a change in them for the end of one problem.
func TestAStoppedStandbyStaysOneProblem(t *testing.T) {
	warning := Judge(boxWithStandby(stoppedFor(20)), time.Now()).Warnings[0]
	fault := Judge(boxWithStandby(stoppedFor(600)), time.Now()).Faults[0]
	if warning.Kind != fault.Kind || warning.Node != fault.Node || warning.Subject != fault.Subject {
		t.Errorf("the warning is %+v, and the fault is %+v", warning, fault)
	}
}
