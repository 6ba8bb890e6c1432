package verdict

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"dfs/internal/base/escape"
	"dfs/internal/client/backupjob"
)

// backupAgeMax lets a weekly backup be in time.
const backupAgeMax = 8 * day

// snapshotWarnings reports a failing schedule, a backup of a damaged file system, and the backups by hand that the
// snapshots show to be late.
func snapshotWarnings(f *Figures, now time.Time) (warnings []Warning) {
	seeList := " (see " + f.Commands.Line("snapshot ls") + "); " + f.Commands.beforeRemoval("NAME")
	if failure := f.Snapshots.GetFailure(); failure.GetError() != "" {
		since := time.Unix(0, failure.SinceUnixNanos).UTC().Format("2006-01-02 15:04:05 UTC")
		warnings = append(warnings, Warning{Kind: WarnSchedule, Next: "remove that cause; the leader retries by itself",
			Cause: "scheduled snapshots have been failing since " + since + ": " + escape.FirstLine(failure.Error)})
	}
	if id := f.Snapshots.GetUnfinishedBackup().GetDirectoryId(); id != "" {
		warnings = append(warnings, Warning{Kind: WarnBackup,
			Cause: "the first backup into the directory with the id " + id + " has not finished",
			Next: "unless it is still running, run dfs backup again; if that directory is retired, " +
				"remove the snapshot backup-" + id + "-*" + seeList})
	}
	if nanos := f.Snapshots.GetFailedFsckUnixNanos(); nanos != 0 {
		warnings = append(warnings, Warning{Kind: WarnBackupFsck,
			Cause: "the backup of " + time.Unix(0, nanos).UTC().Format("2006-01-02 15:04 UTC") +
				" holds a damaged file system, so some of its files may not restore",
			Next: "follow the advice of " + f.Commands.Line("fsck") +
				", and extract what is missing from an earlier backup before the next one runs"})
	}
	stalest := f.Snapshots.GetStalestBackup()
	if id, age := stalest.GetDirectoryId(), now.Sub(time.Unix(0, stalest.GetUnixNanos())); id != "" && age > backupAgeMax {
		warnings = append(warnings, Warning{Kind: WarnBackup,
			Cause: "a backup is overdue: the last one into the directory with the id " + id + " is " + days(age) + " old",
			Next:  "run dfs backup; if that directory is retired, remove the snapshots backup-" + id + "-*" + seeList})
	}
	return warnings
}

// SetBackupJobs takes over the leader's list. A job whose node has died during a run is still listed there as running.
func (f *Figures) SetBackupJobs(jobs []backupjob.Job) {
	for i, j := range jobs {
		jobs[i].Running = j.Running && f.Members.Replying().WithID(j.Node) != nil
	}
	f.BackupJobs = jobs
}

// JobNodeRemedy is the next step for a backup job whose node does not reply.
func JobNodeRemedy(id string) string {
	return "start node " + id + ", or repeat dfs backup job add with --node on another node"
}

func jobWarnings(f *Figures, now time.Time) (warnings []Warning) {
	for _, j := range f.BackupJobs {
		next, good := "run "+f.Commands.runJob(j.Name), "it has no good backup yet"
		if locked := f.Members.In(StateLocked).WithID(j.Node); locked != nil {
			next = locked.unlockRemedy()
		} else if f.Members.Replying().WithID(j.Node) == nil && !networkOf(f).explains(j.Node) {
			next = JobNodeRemedy(j.Node)
		}
		if !j.LastGood.IsZero() {
			good = "its last " + backupjob.Quality(j) + " backup is of " + j.LastGood.UTC().Format("2006-01-02 15:04 UTC")
		}
		warn := func(kind WarningKind, cause, next string) {
			warnings = append(warnings, Warning{Kind: kind, Node: j.Node, Subject: j.Name,
				Cause: "backup job " + j.Name + " " + cause, Next: next})
		}
		switch {
		case j.HasLostCredentials():
			warn(WarnJobFailed, fmt.Sprintf("cannot run (%s): node %s %s", good, j.Node, backupjob.LostCredentials),
				"on node "+j.Node+", with the target's credentials at hand, run: "+f.Commands.addJob(j))
		case j.Error != "":
			warn(WarnJobFailed, fmt.Sprintf("has failed (%s): %s", good, j.Error), "remove that cause, and "+next)
		case j.Overdue(now) && j.Running:
			warn(WarnJobOverdue, "is overdue and still running; "+good, "check the link from node "+j.Node+" to the target")
		case j.Overdue(now):
			warn(WarnJobOverdue, "is overdue; "+good, next)
		}
		if j.Doubt != "" {
			cause, remedy, _ := strings.Cut(j.Doubt, backupjob.NextMark)
			warn(WarnJobDoubt, "keeps extra data: "+cause, cmp.Or(remedy, "settle that, and "+next))
		}
		if sharesVitalDrive(f, j) {
			warn(WarnJobDrive, "writes to a drive of "+driveSharerText(j)+", so one failure can take the data and its backups",
				"add a job with a target on another drive or machine, and run: "+
					f.Commands.Line("backup job rm "+escape.ShellWord(j.Name)))
		}
		if missing := len(j.LeaveOut) - len(leftOutFolders(j)); missing > 0 { // no paths: warnings go to third parties
			warn(WarnJobFolder, "did not find "+counted(missing, "folder")+" that it should leave out, so a renamed one is backed up in full",
				"see the list with "+f.Commands.Line("backup job ls")+", and correct it by repeating dfs backup job add "+
					"with --leave-out for each folder, or with --leave-nothing-out")
		}
		if j.Damage != "" {
			warn(WarnJobDamage, "has found damage: "+j.Damage,
				"check the target's disk; the next run repairs the current data, so wait or "+next)
		}
	}
	return warnings
}

// sharesVitalDrive reports whether a job's target lies on a drive with data that no other node has.
func sharesVitalDrive(f *Figures, j backupjob.Job) bool {
	switch j.SharesDriveWith {
	case "":
		return false
	case backupjob.TheStore:
		return len(f.Members) == 1
	}
	return f.Pool != nil && f.Pool.Home == j.Node
}

func driveSharerText(j backupjob.Job) string {
	if j.SharesDriveWith == backupjob.TheStore {
		return "the store"
	}
	return "the pool disk " + escape.ShellWord(j.SharesDriveWith)
}
