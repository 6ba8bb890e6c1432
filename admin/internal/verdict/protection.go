package verdict

import (
	"fmt"
	"time"

	"dfs/admin/protection"
	"dfs/internal/base/parse"
	"dfs/pool/report"
)

// Protection returns a line for each risk, or nil without a leader. The facts are short, for a screen of 80 columns.
func Protection(f *Figures, now time.Time) []protection.Line {
	if f.Leader == nil {
		return nil
	}
	titled := func(risk protection.Risk, title string, l protection.Line) protection.Line {
		l.Risk, l.Title = risk, title
		return l
	}
	lines := []protection.Line{
		titled(protection.PoolDisk, "a dead pool disk", againstPoolDisk(poolOf(f))),
		titled(protection.StoreDisk, "a dead SSD", againstStoreDisk(f, now)),
	}
	if len(f.Members) > 1 {
		lines = append(lines, titled(protection.Box, "a lost box", againstLostBox(f)))
	}
	return append(lines,
		titled(protection.Deletion, "deleted files", againstDeletion(f, now)),
		titled(protection.SiteLoss, "fire or theft", againstSiteLoss(f, now)),
		titled(protection.Unnoticed, "unnoticed faults", againstUnnoticed(f)))
}

func protected(fact string) protection.Line {
	return protection.Line{State: protection.Yes, Fact: fact}
}

func unprotected(fact, command string) protection.Line {
	return protection.Line{State: protection.No, Fact: fact, Command: command}
}

func unreported() protection.Line {
	return protection.Line{State: protection.Unknown, Fact: "the leader has not reported it"}
}

func againstPoolDisk(p pool) protection.Line {
	switch {
	case p.Pool == nil && !p.isActive:
		return protection.Line{State: protection.Unused, Fact: "there is no pool; all files are on the SSD"}
	case !p.isKnown():
		return unreported()
	}
	spare := p.SurvivesDisks
	switch {
	case spare <= 0:
		return unprotected("some data has no redundancy left", "")
	case len(p.sharedDrives()) > 0:
		return unprotected("two pool disks are on one drive", "")
	case p.Parity > 0:
		return protected(fmt.Sprintf("parity %d; %s may fail", p.Parity, counted(spare, "disk")))
	}
	return protected(fmt.Sprintf("%d copies; %s may fail", p.Copies, counted(spare, "disk")))
}

func againstStoreDisk(f *Figures, now time.Time) protection.Line {
	if len(f.Members) == 1 {
		return againstLoneStoreDisk(f, now)
	}
	copies := len(f.Members.In(StateUp))
	switch spare := spareVoters(f); {
	case copies < 2:
		return unprotected("no second node has a current copy", "")
	case spare <= 0:
		return protected(fmt.Sprintf("%d nodes have a copy, but a failure stops dfs", copies))
	default:
		return protected(fmt.Sprintf("%d nodes have a copy; %d may fail", copies, spare))
	}
}

// againstLostBox is for a cluster of several boxes. It says whether files would be lost, not whether dfs would stop.
func againstLostBox(f *Figures) protection.Line {
	p := poolOf(f)
	hasPool := p.Pool != nil
	switch {
	case p.isActive && !p.isKnown():
		return unreported()
	case hasPool && p.Home != "":
		command := f.Commands.setUp("disk add DIR")
		if len(report.WaitingNodes(p.Pool)) > 0 {
			command = f.Commands.Line(report.GrowCommand(p.Pool))
		}
		return unprotected(fmt.Sprintf("all large files (%s) would be lost with %s", parse.SizeText(p.UsedBytes), p.Home), command)
	case hasPool && p.Switching:
		return unprotected("the large files are still being spread", "")
	case len(f.Members.In(StateUp)) < 2, hasPool && p.Safety.Survives <= 0:
		return unprotected("some data is on one box only", "")
	}
	return protected("the other boxes have all files")
}

// againstLoneStoreDisk names the copy that would lose the least.
func againstLoneStoreDisk(f *Figures, now time.Time) protection.Line {
	p := poolOf(f)
	standby := p.standby().State
	job, hasJob := bestJob(protectingJobs(f), now)
	switch {
	case p.isActive && !p.isKnown():
		return unreported()
	case standby == report.StandbyFollowing && p.standby().FastCommits && !isStoreMirrored(f):
		return protected("all but the last changes (fast commits); standby " + report.StandbyText(p.Pool))
	case standby == report.StandbyFollowing:
		return protected("standby " + report.StandbyText(p.Pool))
	case p.Pool != nil && isStoreMirrored(f):
		return protected("you have said that it is mirrored")
	case standby.IsWhole():
		return unprotected("standby "+report.StandbyText(p.Pool), "")
	case hasJob && isCurrent(job, now):
		l := protected("only by the backup of " + ago(job.LastGood, now))
		l.LeftOut = leftOutByAll(protectingJobs(f), now)
		return l
	case standby == report.StandbyBuilding:
		return unprotected("standby "+report.StandbyText(p.Pool), "")
	case standby == report.StandbyOff:
		return unprotected("the standby is off", p.placeStandby("auto"))
	case hasJob:
		return jobGap(f, job, now)
	case standby == report.StandbyMissing:
		return unprotected("no disk can take a standby", f.Commands.setUp(addAnyJob))
	}
	return unprotected("it has the only copy", f.Commands.setUp(addAnyJob))
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// ago takes a time in the future for the present, because the leader's clock may be ahead.
func ago(t, now time.Time) string {
	switch age := now.Sub(t); {
	case age < time.Minute:
		return "a moment ago"
	case age < time.Hour:
		return counted(int(age/time.Minute), "minute") + " ago"
	case age < 2*time.Hour:
		return "an hour ago"
	default:
		return days(age) + " ago"
	}
}
