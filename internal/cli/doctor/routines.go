package doctor

import (
	"context"

	"dfs/admin"
)

// Routine is something that a cluster does by itself once it is set up. No backup holds these settings.
type Routine struct {
	Name    string
	Command string // sets it up, or shows how
}

// MissingRoutines returns those that a cluster lacks.
func MissingRoutines(s *admin.Status, targets []admin.NotifyTarget) (missing []Routine) {
	if len(s.BackupJobs) == 0 {
		missing = append(missing, Routine{"backup jobs", "dfs backup job add --help"})
	}
	if s.Snapshots == nil || s.Snapshots.Schedule == (admin.SnapshotSchedule{}) {
		missing = append(missing, Routine{"snapshot schedule", "dfs snapshot schedule --hourly 24 --daily 7 --weekly 4"})
	}
	if len(targets) == 0 {
		missing = append(missing, Routine{"notifications", "dfs notify add --help"})
	}
	return missing
}

func checkRoutines(ctx context.Context, c check, cluster Cluster, s *admin.Status) {
	if s.Snapshots == nil {
		c.add(Skipped, "no leader has reported the backup jobs and the snapshot schedule", "")
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	targets, err := cluster.NotifyTargets(ctx)
	if err != nil {
		c.add(Skipped, "the notifications are unknown: "+err.Error(), "")
		return
	}
	missing := MissingRoutines(s, targets)
	for _, r := range missing {
		c.add(Warning, "the cluster has no "+r.Name, r.Command)
	}
	if len(missing) == 0 {
		c.ok("the cluster has a backup job, a snapshot schedule and notifications")
	}
}
