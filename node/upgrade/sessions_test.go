package upgrade

import (
	"context"
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/lockserver"
)

// threeSessions has the absent writers 1 and 2, and the present writer 3.
type threeSessions struct {
	list    []lockserver.SessionInfo
	returns bool // a chosen session is back before its fence
}

func (l *threeSessions) Sessions() ([]lockserver.SessionInfo, error) {
	return slices.Clone(l.list), nil
}

func (l *threeSessions) FenceAbsent(_ context.Context, need away.Need) (bool, error) {
	chosen := need.Choose([]uint64{1, 2})
	l.list = slices.DeleteFunc(l.list, func(s lockserver.SessionInfo) bool {
		return !l.returns && slices.Contains(chosen, uint64(s.Writer))
	})
	return len(chosen) > 0, nil
}

func TestAnActivationDoesNotWaitForAnAbsentSession(t *testing.T) {
	const feature = blockstore.FeatureQuotas
	for name, c := range map[string]struct {
		present                    blockstore.Features
		dryRun, returns, isRefused bool
		left                       int
	}{
		"it is fenced":           {present: feature, left: 2},
		"a dry run":              {present: feature, dryRun: true, left: 3},
		"a present one is older": {isRefused: true, left: 3},
		"it returns in time":     {present: feature, returns: true, isRefused: true, left: 3},
	} {
		locks := &threeSessions{returns: c.returns, list: []lockserver.SessionInfo{
			{Writer: 1, Version: "old"}, {Writer: 2, Version: "new", Features: feature},
			{Writer: 3, Version: "any", Features: c.present},
		}}
		_, err := clearSessions(t.Context(), locks, feature, Request{DryRun: c.dryRun})
		if errors.Is(err, errors.KindBusy) != c.isRefused || len(locks.list) != c.left {
			t.Errorf("%s: %v, and the sessions are %v", name, err, locks.list)
		}
	}
}
