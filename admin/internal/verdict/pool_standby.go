package verdict

import (
	"fmt"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/pool/report"
)

// standbyGraceSeconds is how long a standby may make no progress before the cluster is degraded.
const standbyGraceSeconds = 5 * 60

// standby returns the zero value if the cluster keeps no standby, or if the pool's disks are not known yet.
func (p pool) standby() report.Standby {
	if !p.isKnown() || p.Standby == nil {
		return report.Standby{}
	}
	return *p.Standby
}

// hasWholeStandby reports whether a standby would give the files back, if not their last changes.
func (p pool) hasWholeStandby() bool {
	state := p.standby().State
	return state == report.StandbyFollowing || state == report.StandbyStopped
}

// stoppedStandby returns a stopped standby as a warning at first, and then as a fault.
//
// It stays a warning while a successor is built, like a first build. Otherwise an upgrade would degrade a box on which
// an older release has left the standby behind.
func (p pool) stoppedStandby() (faults, warnings []Warning) {
	s := p.standby()
	if s.State != report.StandbyStopped || p.isStoreOld() { // an old store erases nothing, and may need this standby
		return nil, nil
	}
	stopped := []Warning{{Kind: WarnStandbyStopped, Node: p.leader,
		Cause: fmt.Sprintf("the store's standby on disk %s has made no progress for %s, so a pool disk that needs space "+
			"now erases data that the standby points to%s", s.Disk, spanText(s.StoppedSeconds), standbyProblem(s)),
		Next: "check that disk (dmesg) and the node's log; to use another disk, run: " + p.placeStandby("DIR")}}
	switch {
	case s.MovingTo != "":
		stopped[0].Next = "wait for the new standby, which is being built (see " + p.dfs.Line("pool status") + ")"
	case s.StoppedSeconds >= standbyGraceSeconds:
		return stopped, nil
	}
	return nil, stopped
}

// standbyWarnings leaves a missing standby to the warning of an unprotected store, if there is one.
func standbyWarnings(f *Figures) []Warning {
	p := poolOf(f)
	switch s := p.standby(); {
	case s.State == report.StandbyMissing && !isStoreUnprotected(f):
		return []Warning{{Kind: WarnStandbyMissing, Node: p.leader, Cause: "the store has no standby" + standbyProblem(s),
			Next: p.standbyRoomRemedy() + "; to do without a standby, run: " + p.placeStandby("off")}}
	case s.State == report.StandbyFollowing && s.Problem != "":
		return []Warning{{Kind: WarnStandbyStuck, Node: p.leader,
			Cause: "the store's standby stays on disk " + s.Disk + standbyProblem(s), Next: p.standbyRoomRemedy()}}
	}
	_, warnings := p.stoppedStandby()
	return warnings
}

// standbyProblem ends a cause. It comes last, because it may have a path.
func standbyProblem(s report.Standby) string {
	if s.Problem == "" {
		return ""
	}
	return ": " + escape.Line(escape.FirstLine(s.Problem))
}

func (p pool) standbyRoomRemedy() string {
	disk := "a disk"
	if room := p.standby().RoomBytes; room > 0 {
		disk += " that has " + parse.SizeText(room) + " free"
	}
	return fmt.Sprintf("add a disk with %s, or choose %s with %s", p.dfs.addDisk(p.leader, "DIR"), disk, p.placeStandby("DIR"))
}

func (p pool) placeStandby(place string) string { return p.dfs.Line("pool set --standby " + place) }
