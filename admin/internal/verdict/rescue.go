package verdict

import (
	"fmt"
	"time"

	"dfs/internal/base/escape"
)

// rescueGrace is how long a mount may take to rescue its files without a warning. A rescue begins with a new session,
// so that session's age is the time that the rescue has taken.
const rescueGrace = 30 * time.Second

// unrescuedWarnings also names a mount that has become absent since its report: it still has the only copy.
func unrescuedWarnings(f *Figures) (warnings []Warning) {
	for _, s := range f.Sessions {
		if s.Usage == nil || s.Usage.UnrescuedFiles == 0 || s.Usage.Uptime < rescueGrace {
			continue
		}
		warnings = append(warnings, Warning{Kind: WarnUnrescued, Subject: s.Name,
			Cause: fmt.Sprintf("files that wait to be rescued, %d in all, exist only in the memory of the mount %s",
				s.Usage.UnrescuedFiles, escape.Line(s.Name)),
			Next: "keep that mount running, and make room if the cluster or a quota is full; " +
				"the mount's log has the cause, and it retries by itself"})
	}
	return warnings
}

func refusedWarnings(f *Figures) (warnings []Warning) {
	for _, s := range f.Sessions {
		if s.Usage == nil {
			continue
		}
		for _, p := range s.Usage.Refused {
			warnings = append(warnings, Warning{Kind: WarnRefused, Subject: s.Name, Next: p.Next() + "; the mount's log names the file",
				Cause: fmt.Sprintf("the mount %s refuses writes by %s, because %s", escape.Line(s.Name), p.Who(), p.Why("a file"))})
		}
	}
	return warnings
}

func rescuedWarnings(f *Figures) (warnings []Warning) {
	for _, d := range f.Rescued {
		dir := escape.Line(fmt.Sprintf("/%s/%d", d.GetFolder(), d.GetUid()))
		warnings = append(warnings, Warning{Kind: WarnRescued, Subject: dir,
			Cause: fmt.Sprintf("a mount could not apply its last changes, and has rescued files of uid %d to %s",
				d.GetUid(), dir),
			Next: "as that user or root, on a mount of the whole file system, move out the files that you need, " +
				"and then empty " + dir})
	}
	return warnings
}
