package metrics

import (
	"time"

	"dfs/internal/vocab/lockstate"
)

// exportAbsence exports nothing for a nil list, which a node has unless it leads.
func exportAbsence(out sink, sessions []lockstate.Session) {
	if sessions == nil {
		return
	}
	var absent, unrescued uint64
	var longest time.Duration
	for _, s := range sessions {
		if s.State == lockstate.Absent {
			absent++
			longest = max(longest, s.AbsentFor)
		}
		if s.Usage != nil {
			unrescued += s.Usage.UnrescuedFiles
		}
	}
	out.gauge("sessions_absent", "Sessions of mounts that sleep, are cut off or have crashed.", float64(absent))
	out.gauge("sessions_longest_absence_seconds", "The longest absence of a session, or 0.", longest.Seconds())
	out.gauge("unrescued_files", "Files that wait to be rescued, and exist only in a mount's memory.", float64(unrescued))
}
