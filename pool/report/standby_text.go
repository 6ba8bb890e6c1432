package report

import (
	"time"

	"dfs/internal/base/escape"
)

// StandbyText returns the standby's disk and lag for people, or its state. It leaves out the Problem. It returns "" if
// the pool keeps no standby, or if its disks have not reported yet.
func StandbyText(p *Pool) string {
	s := p.Standby
	if s == nil || p.Settling {
		return ""
	}
	text := "on " + escape.Name(s.Path)
	lag := (time.Duration(s.LagSeconds) * time.Second).String() + " behind"
	switch {
	case s.State == StandbyBuilding:
		return "being built " + text
	case s.State == StandbyStopped:
		text = "stopped " + text + ", " + lag
	case s.State == StandbyCatchingUp:
		text = "catching up " + text + ", " + lag
	case s.State != StandbyFollowing:
		return escape.Name(string(s.State))
	case s.LagSeconds == 0:
		text += ", up to date"
	default:
		text += ", " + lag
	}
	if s.MovingTo != "" {
		text += "; moving to " + escape.Name(s.MovingTo)
	}
	return text
}
