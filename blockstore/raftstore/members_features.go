package raftstore

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/internal/base/errors"
	"dfs/internal/base/version"
)

// A member that lacks an active feature would stop at the activation's log entry. So the leader checks the members
// before an activation, and checks a new member against the active features. Both hold membership.admitting from the
// check to the commit, so neither can invalidate the other's check.

// featureProbeWait bounds the question to a member which features it supports.
const featureProbeWait = 3 * time.Second

// MemberFeatures is what a member has announced about its binary.
type MemberFeatures struct {
	ID       blockstore.NodeID
	Version  string // "" if the member does not reply
	Features blockstore.Features
}

// MemberFeatures asks every member, non-voters too, which features it supports.
func (ms *membership) MemberFeatures(ctx context.Context) []MemberFeatures {
	ctx, cancel := context.WithTimeout(ctx, featureProbeWait)
	defer cancel()
	members := ms.view.Members()
	list := make([]MemberFeatures, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		list[i].ID = m.ID
		if m.Self {
			list[i].Version, list[i].Features = version.Current(), blockstore.AnnouncedFeatures()
			continue
		}
		wg.Go(func() {
			if c, err := ms.discovery.Probe(ctx, m.reachedAt()); err == nil && c.Incarnation.String() == m.Incarnation {
				list[i].Version, list[i].Features = version.OfPeer(c.Version), c.Features
			}
		})
	}
	wg.Wait()
	return list
}

// ActivateFeatures activates features for good, if every member replies and supports them (KindBusy otherwise).
// The caller has checked the same of the live writers up to lastWriter. KindAgain means that a later writer is live.
func (ms *membership) ActivateFeatures(ctx context.Context, features blockstore.Features, lastWriter blockstore.WriterID) error {
	if err := ms.admitting.Acquire(ctx, 1); err != nil {
		return err
	}
	defer ms.admitting.Release(1)
	term := ms.view.Leadership().Term
	members := ms.MemberFeatures(ctx)
	if i := slices.IndexFunc(members, func(m MemberFeatures) bool { return !m.Features.Has(features) }); i >= 0 {
		return errors.New(errors.KindBusy, "node %s does not reply, or does not support %v", members[i].ID, features)
	}
	if now := ms.view.Leadership(); !now.Self || now.Term != term { // another leader may have added a member
		return ms.view.notLeader()
	}
	return ms.proposeActivation(ctx, features, lastWriter)
}

func (ms *membership) proposeActivation(ctx context.Context, features blockstore.Features, lastWriter blockstore.WriterID) error {
	cmd := blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(features), Writer: lastWriter}
	res, err := ms.proposer.Propose(ctx, cmd)
	return cmp.Or(err, res.Err)
}

// foundingFeatures returns the features that a new cluster has yet to activate. A cluster is new until its lock service
// has begun an epoch.
func (ms *membership) foundingFeatures() (pending blockstore.Features) {
	founding := ms.view.self.Record().Features
	ms.applier.View(func(s *blockstore.State, _ uint64) {
		if s.Epoch() == 0 {
			pending = founding &^ s.Features()
		}
	})
	return pending
}

// openTerm commits the leader's first entry of a term. In a new cluster it then activates the founders' features, so
// they are active before any node reports itself as the leader.
func (ms *membership) openTerm(ctx context.Context) error {
	if err := ms.proposer.commitOwn(); err != nil {
		return err
	}
	if features := ms.foundingFeatures(); features != 0 {
		if err := ms.proposeActivation(ctx, features, 0); !errors.Is(err, errors.KindAgain) { // a writer: not new after all
			return err
		}
	}
	return nil
}

// checkCompatible refuses a node of a distant release, or one that lacks an active feature (KindTooNew). The caller holds
// admitting.
func (ms *membership) checkCompatible(ctx context.Context, c *identity.Card) error {
	if err := ms.discovery.CheckVersion(c); err != nil {
		return err
	}
	if c.Features.Has(blockstore.AnnouncedFeatures()) {
		return nil
	}
	if err := ms.proposer.ProveLeadership(ctx); err != nil { // an activation may be in the log and not yet applied
		return err
	}
	needed := ms.foundingFeatures()
	ms.applier.View(func(s *blockstore.State, _ uint64) { needed |= s.Features() })
	if missing := needed &^ c.Features; missing != 0 {
		return errors.New(errors.KindTooNew, "cannot add node %s: it runs dfs %s, which lacks features that the cluster "+
			"uses (%v); the leader runs dfs %s: upgrade the node", c.Node, c.Version, missing, version.Current())
	}
	return nil
}
