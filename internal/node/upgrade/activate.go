package upgrade

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/lockserver"
)

const (
	// sessionWait is how long an activation waits for sessions to reach this leader.
	sessionWait = 3 * time.Second
	pollPause   = 20 * time.Millisecond
)

// Activate activates a feature that its own command turns on, or names the node or mount that is too old.
func Activate(ctx context.Context, replica Replica, locks *lockserver.Server, feature blockstore.Features) error {
	for began := time.Now(); ; {
		err := tryActivate(ctx, replica, locks, feature)
		if !errors.Is(err, errors.KindAgain) || time.Since(began) > sessionWait || retry.Sleep(ctx, pollPause) != nil {
			return err
		}
	}
}

func tryActivate(ctx context.Context, replica Replica, locks *lockserver.Server, feature blockstore.Features) error {
	var active bool
	var unfinished error
	replica.View(func(state *blockstore.State, _ uint64) {
		active, unfinished = state.Features().Has(feature), state.Require(blockstore.SupportedFeatures)
	})
	if active || unfinished != nil {
		return unfinished
	}
	for _, m := range replica.MemberFeatures(ctx) {
		if err := CheckNode(string(m.ID), m.Version, m.Features, feature, feature.String()); err != nil {
			return err
		}
	}
	last, err := ClearSessions(ctx, locks, feature, false)
	if err != nil {
		return err
	}
	return replica.ActivateFeatures(ctx, feature, last)
}

// CheckNode fails with KindBusy if a node may lack a wanted feature. An empty version means that the node does not
// reply. purpose names what the features are for.
func CheckNode(id, version string, has, wanted blockstore.Features, purpose string) error {
	switch lacks := wanted &^ has; {
	case version == "":
		return errors.New(errors.KindBusy, "node %s does not reply, so it may be too old for %s: start it first", id, purpose)
	case lacks != 0:
		return errors.New(errors.KindBusy, "node %s runs dfs %s, which has no %s: upgrade it first",
			id, version, lacks.Names()[0])
	}
	return nil
}
