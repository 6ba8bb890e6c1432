package verdict

import (
	"fmt"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/pool/report"
)

// standbyLateSeconds is the lag from which a standby that is catching up gets a warning.
const standbyLateSeconds = 5 * 60

// standby returns the zero value if the cluster keeps no standby, or if the pool's disks are not known yet.
func (p pool) standby() report.Standby {
	if !p.isKnown() || p.Standby == nil {
		return report.Standby{}
	}
	return *p.Standby
}

func (p pool) hasWholeStandby() bool { return p.standby().State.IsWhole() }

// stoppedStandby returns a stopped standby as a warning while the writers wait for it, and then as a fault.
func (p pool) stoppedStandby() (faults, warnings []Warning) {
	s := p.standby()
	if s.State != report.StandbyStopped || p.isStoreOld() { // an old store erases nothing, and may need this standby
		return nil, nil
	}
	stopped := []Warning{{Kind: WarnStandbyStopped, Node: p.leader,
		Cause: fmt.Sprintf("the store's standby on disk %s has made no progress for %s, so the death of the store's disk "+
			"would lose the newer changes, and may damage older files%s", s.Disk, spanText(s.StoppedSeconds), standbyProblem(s)),
		Next: "check that disk (dmesg) and the node's log; to use another disk, run: " + p.placeStandby("DIR")}}
	if s.MovingTo != "" {
		stopped[0].Next = "wait for the new standby, which is being built (see " + p.dfs.Line("pool status") + ")"
	}
	if s.StoppedSeconds >= report.StandbySilenceSeconds {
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
	case s.State == report.StandbyCatchingUp && s.LagSeconds >= standbyLateSeconds:
		return []Warning{{Kind: WarnStandbyBehind, Node: p.leader,
			Cause: fmt.Sprintf("the store's standby on disk %s lacks the changes of the last %s", s.Disk, spanText(s.LagSeconds)),
			Next:  "it catches up once programs write less; to use a faster disk, run: " + p.placeStandby("DIR")}}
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
