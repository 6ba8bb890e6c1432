package doctor

import (
	"dfs/admin"
	"dfs/admin/protection"
)

// Routine is something that a cluster does by itself once it is set up. No backup holds these settings.
type Routine struct {
	Name    string
	Command string // sets it up, or shows how
	risk    protection.Risk
}

var routines = []Routine{
	{"backup jobs", "dfs backup job add --help", protection.SiteLoss},
	{"snapshot schedule", "dfs " + protection.Schedule, protection.Deletion},
	{"notifications", "dfs notify add --help", protection.Unnoticed},
}

// MissingRoutines returns those that a cluster is not known to have.
func MissingRoutines(s *admin.Status) (missing []Routine) {
	for _, r := range routines {
		if !r.lineIn(s).HasRoutine {
			missing = append(missing, r)
		}
	}
	return missing
}

func (r Routine) lineIn(s *admin.Status) protection.Line {
	for _, l := range s.Protection {
		if l.Risk == r.risk {
			return l
		}
	}
	return protection.Line{}
}

func checkRoutines(c check, s *admin.Status) {
	if s.Snapshots == nil {
		c.add(Skipped, "no leader has reported the backup jobs and the snapshot schedule", "")
		return
	}
	missing := MissingRoutines(s)
	for _, r := range missing {
		if l := r.lineIn(s); l.State == protection.Unknown {
			c.add(Skipped, r.Name+": "+l.Fact, "")
		} else {
			c.add(Warning, "the cluster has no "+r.Name, r.Command)
		}
	}
	if len(missing) == 0 {
		c.ok("the cluster has a backup job, a snapshot schedule and notifications")
	}
}
