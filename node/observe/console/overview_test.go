package console

import (
	"testing"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/raftstore"
)

func TestAnUnreportedListIsNotAnEmptyOne(t *testing.T) {
	withQuotas := &raftstore.Status{ActiveFeatures: blockstore.FeatureQuotas}
	for name, c := range map[string]struct {
		status  admin.Status
		isKnown bool
	}{
		"no leader":       {admin.Status{}, false},
		"a silent leader": {admin.Status{Leader: withQuotas}, false},
		"all removed":     {admin.Status{Leader: withQuotas, Quotas: []admin.Quota{}, BackupJobs: []admin.BackupJob{}}, true},
		"never a quota":   {admin.Status{Leader: new(raftstore.Status), BackupJobs: []admin.BackupJob{}}, true},
	} {
		if view := (viewer{}).status(&c.status); (view.Quotas != nil) != c.isKnown || (view.Jobs != nil) != c.isKnown {
			t.Errorf("%s: %#v and %#v", name, view.Quotas, view.Jobs)
		}
	}
}
