package verdict

import (
	"slices"
	"strings"
	"time"

	"dfs/admin/protection"
	"dfs/internal/base/escape"
	"dfs/internal/client/backupjob"
	"dfs/internal/wire/watchpb"
)

const addAnyJob = "backup job add NAME TARGET"

func againstDeletion(f *Figures, now time.Time) (l protection.Line) {
	s, keep := f.Snapshots, f.Snapshots.GetSchedule()
	switch {
	case s == nil:
		return unreported()
	case keep.GetHourly()+keep.GetDaily()+keep.GetWeekly() == 0:
		return unprotected("", f.Commands.Line(protection.Schedule))
	}
	switch newest := s.GetNewestScheduledUnixNanos(); {
	case s.GetFailure().GetError() != "":
		l = unprotected("scheduled snapshots fail", "")
	case newest != 0:
		l = protected("snapshot " + ago(time.Unix(0, newest), now))
	case s.GetAwaitsFirstFile():
		l = protected("snapshots begin with the first file")
	default:
		l = unprotected("the schedule has made no snapshot yet", "")
	}
	if l.State == protection.Yes {
		l.Command = f.Commands.Line("snapshot undelete", "PATH")
	}
	l.HasRoutine = true
	return l
}

// againstSiteLoss counts only the jobs that send their backups to another machine. dfs cannot tell how far they go.
func againstSiteLoss(f *Figures, now time.Time) (l protection.Line) {
	remote := slices.DeleteFunc(slices.Clone(f.BackupJobs), func(j backupjob.Job) bool { return !j.LeavesBox() })
	usable := slices.DeleteFunc(slices.Clone(remote), func(j backupjob.Job) bool { return f.KeysOnBox[j.Name] })
	job, hasRemote := bestJob(usable, now)
	hasBackupByHand := f.Snapshots.GetStalestBackup() != nil
	switch {
	case f.BackupJobs == nil:
		l = unreported()
	case hasRemote && isCurrent(job, now):
		l = protected("job " + job.Name + " sent a backup " + ago(job.LastGood, now))
		l.LeftOut = leftOutByAll(usable, now)
	case hasRemote:
		l = jobGap(f, job, now)
	case len(remote) > 0:
		l = unprotected("the key of job "+remote[0].Name+" is still in "+escape.Name(remote[0].KeyFile), "")
	case hasBackupByHand && !f.Snapshots.GetBackupsStayInBox():
		l = protection.Line{State: protection.Unknown, Fact: "dfs does not know where your own backups are kept"}
	case hasBackupByHand || len(f.BackupJobs) > 0:
		l = unprotected("no backup leaves its box", f.Commands.setUp(addAnyJob))
	default:
		l = unprotected("there is no backup job", f.Commands.setUp(addAnyJob))
	}
	if i := slices.IndexFunc(remote, backupjob.IsUnencrypted); i >= 0 {
		l.Fact += "; job " + remote[i].Name + " is not encrypted"
	}
	l.HasRoutine = len(f.BackupJobs) > 0
	return l
}

// isCurrent reports whether a job has a whole backup that is as new as its schedule promises.
func isCurrent(j backupjob.Job, now time.Time) bool {
	return !j.LastGood.IsZero() && j.Error == "" && j.Damage == "" && !j.Overdue(now)
}

// bestJob prefers a job that isCurrent, and then the newer backup.
func bestJob(jobs []backupjob.Job, now time.Time) (best backupjob.Job, found bool) {
	isBehind := func(j backupjob.Job) bool { return !isCurrent(j, now) }
	if current := slices.DeleteFunc(slices.Clone(jobs), isBehind); len(current) > 0 {
		jobs = current
	}
	if len(jobs) == 0 {
		return best, false
	}
	return slices.MaxFunc(jobs, func(a, b backupjob.Job) int { return a.LastGood.Compare(b.LastGood) }), true
}

// jobGap describes a job that is not current.
func jobGap(f *Figures, j backupjob.Job, now time.Time) protection.Line {
	last := "no backup yet"
	if !j.LastGood.IsZero() {
		last = "last backup " + ago(j.LastGood, now)
	}
	l := unprotected("job "+j.Name+": "+j.State(now)+", "+last, "")
	switch {
	case j.Running || f.Members.Replying().WithID(j.Node) == nil: // no command would help
	case j.HasLostCredentials():
		l.Command = f.Commands.addJob(j)
	default:
		l.Command = f.Commands.runJob(j.Name)
	}
	return l
}

// heartbeatKind is the kind of a target that gets no messages. Its pings go on during a warning.
const heartbeatKind = "heartbeat"

func againstUnnoticed(f *Figures) (l protection.Line) {
	kinds := slices.Compact(slices.Sorted(slices.Values(f.Watch.GetWorking().GetKinds())))
	hasHeartbeat := slices.Contains(kinds, heartbeatKind)
	sendsWarnings := slices.ContainsFunc(kinds, func(kind string) bool { return kind != heartbeatKind })
	failsToSend := slices.ContainsFunc(f.Watch.GetFailing(), func(t *watchpb.Target) bool { return t.GetKind() != heartbeatKind })
	switch {
	case f.Watch == nil:
		return unreported()
	case !sendsWarnings && !failsToSend:
		fact := "nobody is told"
		if hasHeartbeat {
			fact = "the heartbeat misses warnings, such as a failed backup"
		} else if f.Watch.GetWorking().GetHasAlarm() { // which brings dfs-bulletin.service
			fact = "only a login or root's mail tells you"
		}
		return unprotected(fact, f.Commands.setUp("notify add URL"))
	case !sendsWarnings:
		l = unprotected("every target for messages fails", f.Commands.Line("notify test"))
	case len(f.Members) == 1 && !hasHeartbeat && f.Watch.GetWorking().GetNoneWhileLocked():
		l = protected("you are told by " + strings.Join(kinds, ", ") + ", but no target is left while the box is locked")
	case len(f.Members) == 1 && !hasHeartbeat:
		sender := "node"
		if f.Watch.GetWorking().GetHasAlarm() {
			sender = "box"
		}
		l = protected("you are told by " + strings.Join(kinds, ", ") + " while the " + sender + " runs")
	default:
		l = protected("you are told by " + strings.Join(kinds, ", "))
	}
	l.HasRoutine = true
	return l
}
