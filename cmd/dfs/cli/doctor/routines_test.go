package doctor

import (
	"testing"

	"dfs/admin"
	"dfs/admin/protection"
)

func TestRoutinesFollowTheLinesOfStatus(t *testing.T) {
	s := &admin.Status{Snapshots: &admin.SnapshotStatus{}, Protection: []protection.Line{
		{Risk: protection.Deletion, State: protection.No},
		{Risk: protection.SiteLoss, State: protection.No, HasRoutine: true},
		{Risk: protection.Unnoticed, State: protection.Unknown, Fact: "too old"},
	}}
	run := func(c check) { checkRoutines(c, s) }
	want(t, Warning, "no snapshot schedule dfs snapshot schedule --hourly", run)
	want(t, Skipped, "notifications: too old", run)
	if missing := MissingRoutines(s); len(missing) != 2 {
		t.Errorf("missing: %v", missing)
	}
	if missing := MissingRoutines(&admin.Status{}); len(missing) != 3 {
		t.Errorf("missing without a status: %v", missing)
	}
	s.Protection[0].HasRoutine, s.Protection[2].HasRoutine = true, true
	want(t, OK, "has a backup job", run)
}
