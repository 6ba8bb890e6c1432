package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"dfs/internal/base/escape"
	"dfs/internal/client/backupjob"
	"dfs/pool/report"
)

// diskTolerance says what a pool survives that lies across the disks of one node, or has yet to leave them.
func diskTolerance(f *Figures) string {
	p := f.Pool
	text := fmt.Sprintf("%d more of the pool's disks may fail", p.SurvivesDisks)
	switch {
	case p.SurvivesDisks <= 0:
		return "one more failed disk can lose data"
	case len(f.Members) > 1 && spareVoters(f) == 0:
		return text + ", but no node"
	case p.Home == "":
		return text + ", but no node until the pool is converted"
	case len(f.Members) > 1 || f.Members.WithID(p.Home) == nil:
		return text + ", but not node " + p.Home + ", on which the pool lies"
	}
	return text
}

// storeExposure says what the death of the only store's disk would cost.
func storeExposure(f *Figures) string {
	switch last, standby := lastJobBackup(f), poolOf(f).standby().State; {
	case isStoreMirrored(f) && standby == report.StandbyFollowing:
		return "the store relies on its mirror, and has a standby"
	case isStoreMirrored(f):
		return "the store relies on its mirror"
	case standby == report.StandbyFollowing && poolOf(f).standby().FastCommits:
		return "if the store's disk dies, fast commits lose the last changes, even synced ones"
	case standby == report.StandbyFollowing:
		return "if the store's disk dies, its standby has all synced changes"
	case standby.IsWhole():
		return "if the store's disk dies, the changes that its standby lacks are lost"
	case last.IsZero():
		return "the store has no second copy"
	default:
		text := "if the store's disk dies, the changes since the backup of " + last.UTC().Format("2006-01-02 15:04 UTC") +
			" are lost"
		isThatBackupPartial := func(j backupjob.Job) bool { return j.LastGood.Equal(last) && j.LeftOut.Files > 0 }
		if slices.ContainsFunc(protectingJobs(f), isThatBackupPartial) {
			text += ", and that backup leaves some files out"
		}
		return text
	}
}

func isStoreMirrored(f *Figures) bool {
	return f.Pool.MirroredStore != "" && f.Members.WithID(f.Pool.MirroredStore) != nil && f.Pool.UnmirroredDrive == ""
}

// protectingJobs returns the jobs whose backups are not known to fail together with the data.
func protectingJobs(f *Figures) []backupjob.Job {
	return slices.DeleteFunc(slices.Clone(f.BackupJobs), func(j backupjob.Job) bool { return sharesVitalDrive(f, j) })
}

func lastJobBackup(f *Figures) (last time.Time) {
	for _, j := range protectingJobs(f) {
		if j.LastGood.After(last) {
			last = j.LastGood
		}
	}
	return last
}

// homeWarnings returns the warnings of a pool that has a home node, or is leaving one.
func homeWarnings(f *Figures) []Warning {
	p := poolOf(f)
	if !p.isKnown() || !report.ReliesOnDisks(p.Pool) {
		return nil
	}
	return slices.Concat(loneStore(f), p.sharedDrives(), p.waitingDisks(), p.waitingSwitch())
}

// isStoreUnprotected reports whether the only store has neither a standby, a mirror nor a job's backup. It leaves out a
// store that is said to be mirrored, which has its own warning.
func isStoreUnprotected(f *Figures) bool {
	isOneBox := len(f.Members) == 1 && f.Pool.Home != ""
	claimsMirror := isStoreMirrored(f) || f.Pool.UnmirroredDrive != ""
	return isOneBox && !claimsMirror && !poolOf(f).hasWholeStandby() && lastJobBackup(f).IsZero()
}

func loneStore(f *Figures) []Warning {
	p := poolOf(f)
	if drive := p.UnmirroredDrive; drive != "" {
		instead := "to rely on a backup job instead, add one, and run: "
		if p.hasWholeStandby() {
			instead = "to rely on the standby instead, run: "
		}
		return []Warning{{Kind: WarnNoMirror,
			Cause: "the store is said to be mirrored, but it lies on one drive, " + escape.Name(drive),
			Next: "unless the hardware mirrors that drive, repair the mirror or move the store to one; " +
				instead + f.Commands.Line("pool set --store-is-mirrored=false")}}
	}
	if !isStoreUnprotected(f) {
		return nil
	}
	backup := "add a job with " + f.Commands.Line("backup job add NAME TARGET")
	if jobs := protectingJobs(f); len(jobs) > 0 {
		backup = "wait for the first backup, or start it with " + f.Commands.runJob(jobs[0].Name)
	}
	w := Warning{Kind: WarnLoneStore,
		Cause: "no job has backed up the only store to a separate drive, " +
			"so the death of its disk would lose all names and all small files",
		Next: backup + "; if the store lies on a mirror, run: " + f.Commands.Line("pool set --store-is-mirrored")}
	switch s := p.standby(); s.State {
	case report.StandbyOff:
		w.Next = "keep a standby with " + p.placeStandby("auto") + ", or " + w.Next
	case report.StandbyMissing:
		w.Cause += "; it has no standby either" + standbyProblem(s)
		w.Next = "for a standby, " + p.standbyRoomRemedy() + "; otherwise " + w.Next
	case report.StandbyBuilding:
		w.Next = "wait for its standby, which is being built (see " + p.dfs.Line("pool status") + ")"
	case report.StandbyCatchingUp, report.StandbyFollowing, report.StandbyStopped: // protect the store
	}
	return []Warning{w}
}

// sharedDrives reports disks that came to share a drive after the leader had accepted them.
func (p pool) sharedDrives() (warnings []Warning) {
	for _, n := range p.Nodes {
		for _, d := range n.Disks {
			if d.SharesDriveWith != "" && d.SharesDriveWith < d.ID {
				warnings = append(warnings, Warning{Kind: WarnSharedDrive, Node: n.ID, Subject: d.ID,
					Cause: fmt.Sprintf("the disks %s and %s of node %s are on one drive, whose death can lose data",
						d.SharesDriveWith, d.ID, n.ID),
					Next: fmt.Sprintf("add a disk on another drive, and run %s; once it is drained, run: %s",
						p.dfs.Line("disk drain "+d.ID), p.dfs.Line("disk forget "+d.ID))})
			}
		}
	}
	return warnings
}

// waitingDisks also reports a pool whose disks have all gone to another node, as after a reinstall under a new id.
func (p pool) waitingDisks() []Warning {
	hasDisks := func(n report.Node) bool { return len(n.Disks) > 0 }
	isHomeEmpty := p.Home != "" && p.countNodes(func(n report.Node) bool { return n.ID == p.Home && hasDisks(n) }) == 0
	if i := slices.IndexFunc(p.Nodes, hasDisks); isHomeEmpty && i >= 0 {
		return []Warning{{Kind: WarnWaitingDisks, Cause: "the pool is set to lie on node " + p.Home + ", which has no disks",
			Next: "run: " + p.dfs.Line("pool set --across disks --on "+p.Nodes[i].ID)}}
	}
	nodes := report.WaitingNodes(p.Pool)
	if len(nodes) == 0 || p.Switching {
		return nil
	}
	return []Warning{{Kind: WarnWaitingDisks,
		Cause: fmt.Sprintf("the disks of %s take no data while the pool lies on node %s alone", strings.Join(nodes, ", "), p.Home),
		Next: "to use them, run: " + p.dfs.Line(report.GrowCommand(p.Pool)) + "; otherwise remove their node, or run: " +
			p.dfs.Line("disk forget DISK")}}
}

// waitingSwitch leaves a switch that waits for a disk or for a resume to the fault that reports this.
func (p pool) waitingSwitch() []Warning {
	if !p.Switching || p.Work.ConvertWaits == "" || p.lacksDisks() || p.Safety.Recovered {
		return nil
	}
	return []Warning{{Kind: WarnSwitch, Cause: "the pool's conversion waits: " + escape.FirstLine(p.Work.ConvertWaits),
		Next: "see " + p.dfs.Line("pool status")}}
}
