package upgrade

import (
	"context"
	"log/slog"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

const (
	// sessionWait is how long an activation waits for sessions to reach this leader.
	sessionWait = 3 * time.Second
	pollPause   = 20 * time.Millisecond
	// retryPauseMax is the longest pause between two tries of ActivateSupported.
	retryPauseMax = 5 * time.Second

	// prerequisites must be active before any other feature.
	prerequisites = blockstore.FeatureCatalog | blockstore.FeatureSnapshots
	// onStorageNodes are the features that the storage nodes need too, besides the members and the sessions.
	onStorageNodes = blockstore.FeatureParity | blockstore.FeatureEncryption | blockstore.FeatureOneBox
)

// Replica is the part of raftstore.Node that an activation uses.
type Replica interface {
	View(f func(s *blockstore.State, applied uint64))
	MemberFeatures(ctx context.Context) []raftstore.MemberFeatures
	ActivateFeatures(ctx context.Context, features blockstore.Features, lastWriter blockstore.WriterID) error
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
	// WaitsForAbsent lets an absent session prevent the activation, instead of fencing that session.
	WaitsForAbsent bool
}

// ActivateSupported tries to activate blockstore.SupportedFeatures until that succeeds. It is work for leading.Run.
// Nobody has asked for the activation, so it must not cost a sleeping laptop its session.
func (a Activator) ActivateSupported(ctx context.Context) {
	backoff := retry.Backoff{Min: pollPause, Max: retryPauseMax}
	for {
		err := a.Activate(ctx, Request{Features: blockstore.SupportedFeatures, WaitsForAbsent: true})
		if err == nil || backoff.Wait(ctx) != nil {
			return
		}
		a.Log.Debug("cannot activate the features yet", "error", err)
	}
}

// Activate activates features for good, or names the node or mount that may be too old (KindBusy):
//
//  1. It checks the nodes.
//  2. It checks the sessions, and fences the absent ones that lack a feature.
//  3. It commits the activation. If a session has begun since step 2, it goes back there.
func (a Activator) Activate(ctx context.Context, r Request) error {
	missing := r.Features &^ a.active()
	if err := a.CheckNodes(ctx, r); err != nil || missing == 0 {
		return err
	}
	for began := time.Now(); ; {
		err := a.tryActivate(ctx, missing, r)
		if !errors.Is(err, errors.KindAgain) || time.Since(began) > sessionWait || retry.Sleep(ctx, pollPause) != nil {
			return err
		}
	}
}

// tryActivate is steps 2 and 3 of Activate. KindAgain is worth a retry.
func (a Activator) tryActivate(ctx context.Context, missing blockstore.Features, r Request) error {
	last, err := clearSessions(ctx, a.Locks, missing, r)
	if err != nil || r.DryRun {
		return err
	}
	if err := a.Replica.ActivateFeatures(ctx, missing, last); err != nil {
		return err
	}
	a.Log.Info("activated features", "features", missing.String())
	return nil
}

// CheckNodes is the first step of Activate. It also refuses a feature before its prerequisites (KindNotSupported).
func (a Activator) CheckNodes(ctx context.Context, r Request) (err error) {
	missing := r.Features &^ a.active()
	if missing == 0 {
		return nil
	}
	a.Replica.View(func(s *blockstore.State, _ uint64) { err = s.Require(prerequisites &^ missing) })
	if err != nil {
		return err
	}
	nodes := a.Replica.MemberFeatures(ctx)
	if missing&onStorageNodes != 0 {
		nodes = append(nodes, r.StorageNodes...)
	}
	return CheckSupport(nodes, missing)
}

// CheckSupport names the first node that lacks a wanted feature or does not reply (KindBusy).
func CheckSupport(nodes []raftstore.MemberFeatures, wanted blockstore.Features) error {
	for _, n := range nodes {
		switch lacks := wanted &^ n.Features; {
		case n.Version == "":
			return errors.New(errors.KindBusy, "node %s does not reply, so it may be too old for %v: start it first", n.ID, wanted)
		case lacks != 0:
			return errors.New(errors.KindBusy, "node %s runs dfs %s, which has no %s: upgrade it first",
				n.ID, n.Version, lacks.Names()[0])
		}
	}
	return nil
}

func (a Activator) active() (features blockstore.Features) {
	a.Replica.View(func(s *blockstore.State, _ uint64) { features = s.Features() })
	return features
}
