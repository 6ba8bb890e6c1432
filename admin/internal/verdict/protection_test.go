package verdict

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"dfs/admin/protection"
	"dfs/blockstore"
	"dfs/internal/client/backupjob"
	"dfs/internal/wire/snapshotpb"
	"dfs/internal/wire/watchpb"
	"dfs/pool/report"
	"dfs/tests/support/expect"
)

var noon = time.Date(2030, 1, 2, 12, 0, 0, 0, time.UTC)

// protectedBox has TLS, and all five protections.
func protectedBox(others ...blockstore.NodeID) *Figures {
	f := oneBox(append([]blockstore.NodeID{"a"}, others...)...)
	f.Commands.TLS = true
	f.Leader.ActiveFeatures |= blockstore.FeatureSnapshots
	f.Pool.MirroredStore = ""
	f.Pool.Standby = &report.Standby{State: report.StandbyFollowing, Path: "/d1"}
	f.Snapshots = &snapshotpb.OverviewResponse{Count: 1, Schedule: &snapshotpb.Schedule{Daily: 7},
		NewestScheduledUnixNanos: new(noon.Add(-12 * time.Minute).UnixNano())}
	f.BackupJobs = []backupjob.Job{{Node: "a", LastGood: noon.Add(-9 * time.Hour), Due: noon.Add(time.Hour),
		Name: "j", Target: "sftp://vault/dfs", EverySeconds: 86400}}
	f.Watch.Working = &watchpb.WorkingTargets{Kinds: []string{"ntfy", "mail", "ntfy"}, HasAlarm: true}
	return f
}

// protectionCase changes a protectedBox. Its key in a table is the line that it wants, as "state: fact | command".
type protectionCase struct {
	others []blockstore.NodeID
	change []func(*Figures)
}

func when(changes ...func(*Figures)) protectionCase { return protectionCase{change: changes} }

func (c protectionCase) with(others ...blockstore.NodeID) protectionCase {
	c.others = others
	return c
}

func checkLines(t *testing.T, risk protection.Risk, cases map[string]protectionCase) {
	t.Helper()
	for want, c := range cases {
		f := protectedBox(c.others...)
		for _, change := range c.change {
			change(f)
		}
		lines := Protection(f, noon)
		l := lines[slices.IndexFunc(lines, func(l protection.Line) bool { return l.Risk == risk })]
		got := fmt.Sprintf("%s: %s", l.State, l.Fact)
		if l.Command != "" {
			got += " | " + l.Command
		}
		if got != want {
			t.Errorf("\ngot  %s\nwant %s", got, want)
		}
	}
}

func noPool(f *Figures) {
	f.Pool = nil
	f.Leader.ActiveFeatures &^= blockstore.FeaturePool
}

func noJob(f *Figures)     { f.BackupJobs = []backupjob.Job{} }
func noTLS(f *Figures)     { f.Commands.TLS = false }
func settling(f *Figures)  { f.Pool.Settling = true }
func localJob(f *Figures)  { f.BackupJobs[0].Target = "/media/usb" }
func failedJob(f *Figures) { f.BackupJobs[0].Error = "no route" }

func standbyIs(state report.StandbyState) func(*Figures) {
	return func(f *Figures) { f.Pool.Standby.State = state }
}

func silent(ids ...string) func(*Figures) {
	return func(f *Figures) {
		for i, n := range f.Members {
			if slices.Contains(ids, n.ID) {
				f.Members[i].State, f.Members[i].Details = StateSilent, nil
			}
		}
	}
}

func TestProtectionAgainstAPoolDisk(t *testing.T) {
	checkLines(t, protection.PoolDisk, map[string]protectionCase{
		"yes: parity 1; 1 disk may fail":                     when(),
		"unused: there is no pool; all files are on the SSD": when(noPool),
		"unknown: the leader has not reported it":            when(settling),
		"no: some data has no redundancy left":               when(func(f *Figures) { f.Pool.SurvivesDisks = 0 }),
		"no: two pool disks are on one drive":                when(func(f *Figures) { f.Pool.Nodes[0].Disks[1].SharesDriveWith = "d1" }),
		"yes: 3 copies; 2 disks may fail": when(func(f *Figures) {
			f.Pool = &report.Pool{Copies: 3, SurvivesDisks: 2}
		}),
	})
}

func TestProtectionAgainstTheStoresDisk(t *testing.T) {
	mirror := func(f *Figures) { f.Pool.MirroredStore = "a" }
	oneDrive := func(f *Figures) { f.Pool.UnmirroredDrive = "sda" }
	olderLeader := func(f *Figures) { f.Pool.Standby = nil }
	besideStore := func(f *Figures) { f.BackupJobs[0].SharesDriveWith = backupjob.TheStore }
	checkLines(t, protection.StoreDisk, map[string]protectionCase{
		"yes: standby on /d1, up to date":                      when(),
		"unknown: the leader has not reported it":              when(settling),
		"no: standby stopped on /d1, 0s behind":                when(standbyIs(report.StandbyStopped)),
		"no: standby being built on /d1":                       when(standbyIs(report.StandbyBuilding), noJob),
		"no: the standby is off | dfs pool set --standby auto": when(standbyIs(report.StandbyOff), noJob),
		"no: no disk can take a standby | sudo dfs setup":      when(standbyIs(report.StandbyMissing), noJob, mirror, oneDrive),
		"yes: you have said that it is mirrored":               when(olderLeader, mirror),
		"yes: only by the backup of 9 hours ago":               when(noPool, localJob),
		"no: it has the only copy | sudo dfs setup":            when(noPool, localJob, besideStore),
		"yes: 3 nodes have a copy; 1 may fail":                 when(noPool).with("b", "c"),
		"yes: 2 nodes have a copy, but a failure stops dfs":    when(silent("c")).with("b", "c"),
		"no: no second node has a current copy":                when(silent("b")).with("b"),

		"no: it has the only copy | dfs backup job add NAME TARGET -c a:1":  when(olderLeader, noJob, noTLS),
		"no: job j: failed, last backup 9 hours ago | dfs backup job run j": when(noPool, failedJob),
	})
}

func TestProtectionAgainstDeletion(t *testing.T) {
	takenAt := func(nanos *int64) func(*Figures) {
		return func(f *Figures) { f.Snapshots.NewestScheduledUnixNanos = nanos }
	}
	aged := func(age time.Duration) protectionCase { return when(takenAt(new(noon.Add(-age).UnixNano()))) }
	checkLines(t, protection.Deletion, map[string]protectionCase{
		"yes: snapshot 12 minutes ago | dfs snapshot undelete PATH":        when(),
		"yes: snapshot a moment ago | dfs snapshot undelete PATH":          aged(-time.Hour),
		"yes: snapshot an hour ago | dfs snapshot undelete PATH":           aged(119 * time.Minute),
		"yes: snapshot 6 days ago | dfs snapshot undelete PATH":            aged(6 * day),
		"yes: snapshot 12 minutes ago | dfs snapshot undelete -c a:1 PATH": when(noTLS),
		"no: the schedule has made no snapshot yet":                        when(takenAt(new(int64(0)))),
		"unknown: the leader has not reported it":                          when(func(f *Figures) { f.Snapshots = nil }),

		"yes: snapshots begin with the first file | dfs snapshot undelete PATH": when(takenAt(new(int64(0))),
			func(f *Figures) { f.Snapshots.AwaitsFirstFile = true }),

		"no:  | dfs " + protection.Schedule: when(func(f *Figures) { f.Snapshots.Schedule = nil }),
		"no: scheduled snapshots fail":      when(func(f *Figures) { f.Snapshots.Failure = &snapshotpb.Failure{Error: "full"} }),
	})
}

func TestProtectionAgainstTheLossOfTheSite(t *testing.T) {
	job := func(change func(j *backupjob.Job)) func(*Figures) {
		return func(f *Figures) { change(&f.BackupJobs[0]) }
	}
	first := job(func(j *backupjob.Job) { j.LastGood = time.Time{} })
	olderJob := func(f *Figures) {
		k := f.BackupJobs[0]
		k.Name, k.LastGood = "k", noon.Add(-3*day)
		f.BackupJobs = append(f.BackupJobs, k)
	}
	checkLines(t, protection.SiteLoss, map[string]protectionCase{
		"yes: job j sent a backup 9 hours ago":                     when(olderJob),
		"yes: job k sent a backup 3 days ago":                      when(olderJob, failedJob),
		"no: there is no backup job | sudo dfs setup":              when(noJob).with("b", "c"),
		"no: no backup leaves its box | sudo dfs setup":            when(localJob),
		"unknown: the leader has not reported it":                  when(func(f *Figures) { f.BackupJobs = nil }),
		"no: job j: waiting, no backup yet | dfs backup job run j": when(first),
		"no: job j: running, no backup yet":                        when(first, job(func(j *backupjob.Job) { j.Running = true })),

		"unknown: dfs does not know where your own backups are kept": when(noJob,
			func(f *Figures) { f.Snapshots.StalestBackup = &snapshotpb.Backup{} }),
		"no: job j: overdue, last backup 9 hours ago | dfs backup job run j": when(
			job(func(j *backupjob.Job) { j.Due = noon.Add(-2 * time.Hour) })),
		"no: job j: damaged, last backup 9 hours ago | dfs backup job run j": when(
			job(func(j *backupjob.Job) { j.Damage = "a pack" })),
		"no: job j: failed, last backup 9 hours ago": when(failedJob, silent("b"),
			job(func(j *backupjob.Job) { j.Node = "b" })).with("b", "c"),
		"no: job j: failed, last backup 9 hours ago | dfs backup job add --node a --every 1d j 'sftp://vault/dfs'": when(
			job(func(j *backupjob.Job) { j.Error = backupjob.LostCredentials })),
	})
}

func TestProtectionAgainstUnnoticedFaults(t *testing.T) {
	working := func(kinds ...string) func(*Figures) { return func(f *Figures) { f.Watch.Working.Kinds = kinds } }
	failing := func(f *Figures) { f.Watch.Failing = []*watchpb.Target{{Kind: "mail"}} }
	noAlarm := func(f *Figures) { f.Watch.Working.HasAlarm = false }
	noneWhileLocked := func(f *Figures) { f.Watch.Working.NoneWhileLocked = true }
	checkLines(t, protection.Unnoticed, map[string]protectionCase{
		"yes: you are told by mail, ntfy while the box runs":                             when(),
		"yes: you are told by mail, ntfy, but no target is left while the box is locked": when(noneWhileLocked),
		"yes: you are told by mail, ntfy while the node runs":                            when(noAlarm),
		"yes: you are told by mail, ntfy":                                                when(failing).with("b", "c"),
		"yes: you are told by heartbeat, mail":                                           when(working("mail", "heartbeat")),
		"no: the heartbeat misses warnings, such as a failed backup | sudo dfs setup":    when(working("heartbeat")),
		"no: every target for messages fails | dfs notify test":                          when(working("heartbeat"), failing),
		"no: only a login or root's mail tells you | sudo dfs setup":                     when(working()),
		"no: nobody is told | sudo dfs setup":                                            when(working(), noAlarm),
		"no: nobody is told | dfs notify add URL -c a:1":                                 when(working(), noAlarm, noTLS),
		"unknown: the leader has not reported it":                                        when(func(f *Figures) { f.Watch = nil }),
	})
}

func TestAFailingRoutineExists(t *testing.T) {
	f := protectedBox()
	localJob(f)
	f.Snapshots.Failure = &snapshotpb.Failure{Error: "full"}
	f.Watch.Working.Kinds, f.Watch.Failing = nil, []*watchpb.Target{{}}
	for _, l := range Protection(f, noon)[2:] {
		if l.State != protection.No || !l.HasRoutine {
			t.Errorf("%+v", l)
		}
	}
}

func TestAGapIsNoWarning(t *testing.T) {
	f := protectedBox()
	noJob(f)
	f.Snapshots.Schedule, f.Watch.Working.Kinds = nil, nil
	expect.Match(t, "^healthy: [^\n]*$", summaryAndWarnings(f))
}

func TestNoProtectionIsKnownWithoutALeader(t *testing.T) {
	if lines := Protection(&Figures{}, noon); lines != nil {
		t.Errorf("%+v", lines)
	}
}
