package upgrade

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/feature"
)

const (
	// sessionWait is how long an activation waits for sessions to reach this leader.
	sessionWait = 3 * time.Second
	pollPause   = 20 * time.Millisecond
)

// Replica is the part of raftstore.Node that an activation uses.
type Replica interface {
	View(f func(s *blockstore.State, applied uint64))
	MemberFeatures(ctx context.Context) []raftstore.MemberFeatures
	ActivateFeatures(ctx context.Context, features blockstore.Features, lastWriter blockstore.WriterID) error
	Propose(ctx context.Context, cmd blockstore.Command) (blockstore.Result, error)
}

// Activator activates features for all services of a leader.
type Activator struct {
	Replica Replica
	Locks   Locks
	Log     *slog.Logger
}

// Request asks for features. Those that are active already need no check.
type Request struct {
	Features blockstore.Features
	// StorageNodes are checked like members if a feature needs them. Only the pool knows them.
	StorageNodes []raftstore.MemberFeatures
	// DryRun makes all checks, but fences no session and activates nothing.
	DryRun bool
}

// Activate activates features for good, or names the node or mount that may be too old (KindBusy):
//
//  1. It checks the nodes.
//  2. It checks the sessions, and fences the absent ones that lack a feature.
//  3. It commits the activation. If a session has begun since step 2, it goes back there.
//  4. It activates what the active features imply. It does so after a refusal too, and for an empty request.
func (a Activator) Activate(ctx context.Context, r Request) error {
	if !r.DryRun {
		defer a.activateImplied(ctx)
	}
	missing := r.Features &^ a.active()
	if err := a.CheckNodes(ctx, r); err != nil || missing == 0 {
		return err
	}
	for began := time.Now(); ; {
		err := a.tryActivate(ctx, missing, r.DryRun)
		if !errors.Is(err, errors.KindAgain) || time.Since(began) > sessionWait || retry.Sleep(ctx, pollPause) != nil {
			return err
		}
	}
}

// tryActivate is steps 2 and 3 of Activate. KindAgain is worth a retry.
func (a Activator) tryActivate(ctx context.Context, missing blockstore.Features, dryRun bool) error {
	last, err := clearSessions(ctx, a.Locks, missing, dryRun)
	if err != nil || dryRun {
		return err
	}
	if err := a.Replica.ActivateFeatures(ctx, missing, last); err != nil {
		return err
	}
	a.Log.Info("activated features", "features", missing.String())
	return nil
}

// CheckNodes is the first step of Activate. It also refuses a later feature before dfs upgrade finish (KindNotSupported).
func (a Activator) CheckNodes(ctx context.Context, r Request) (err error) {
	missing := r.Features &^ a.active()
	if missing == 0 {
		return nil
	}
	a.Replica.View(func(s *blockstore.State, _ uint64) { err = s.Require(blockstore.SupportedFeatures &^ missing) })
	if err != nil {
		return err
	}
	nodes := a.Replica.MemberFeatures(ctx)
	if feature.Of(missing).OnStorageNodes {
		nodes = append(nodes, r.StorageNodes...)
	}
	return CheckSupport(nodes, missing)
}

// CheckSupport names the first node that lacks a wanted feature or does not reply (KindBusy).
func CheckSupport(nodes []raftstore.MemberFeatures, wanted blockstore.Features) error {
	for _, n := range nodes {
		switch lacks := wanted &^ n.Features; {
		case n.Version == "":
			return errors.New(errors.KindBusy, "node %s does not reply, so it may be too old for %s: start it first",
				n.ID, feature.Of(wanted).Purpose)
		case lacks != 0:
			return errors.New(errors.KindBusy, "node %s runs dfs %s, which has no %s: upgrade it first",
				n.ID, n.Version, lacks.Names()[0])
		}
	}
	return nil
}

// activateImplied checks no node or session, because an implied feature shuts out no further release. So it also works
// while a member is down. After a failure, the next Activate tries again.
func (a Activator) activateImplied(ctx context.Context) {
	active := a.active()
	implied := feature.Of(active).Implies &^ active
	if implied == 0 {
		return
	}
	const everyWriter = math.MaxUint64
	res, err := a.Replica.Propose(ctx,
		blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(implied), Writer: everyWriter})
	if err = cmp.Or(err, res.Err); err != nil {
		a.Log.Debug("an implied feature was not activated; will retry", "features", implied.String(), "error", err)
	}
}

func (a Activator) active() (features blockstore.Features) {
	a.Replica.View(func(s *blockstore.State, _ uint64) { features = s.Features() })
	return features
}
