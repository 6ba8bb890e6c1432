// Package termlist tells clients whether the store still has all that they have seen. Package history is their side.
//
// Terms and indexes alone cannot show that, because a store that was rolled back uses the same ones again. So before a
// leader admits its first client, it adds its term to a list in the catalog, with a random nonce. For example:
//
//  1. An image of the store is taken in term 4, after record 100.
//  2. A mount sees record 130 in term 4, or any record in term 5.
//  3. The image is put back. Its leader lists a term 5 with another nonce, which begins after record 100.
//
// The list then lacks the mount's point, however far the store goes on.
package termlist

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/membership"
	"dfs/internal/wire/clusterpb"
	"dfs/node/catalog"
)

const (
	// termsMax fit into one entry of the catalog. A client that has missed more cannot be confirmed.
	termsMax    = 100
	appliedPoll = 20 * time.Millisecond
	forwardWait = 5 * time.Second
)

type term struct {
	Number uint64 `json:"number"`
	Nonce  uint64 `json:"nonce"`
	After  uint64 `json:"after"` // the index of the last record of the earlier terms
}

var termsKind = catalog.Kind[[]term]{Prefix: "termlist", Magic: "dfs-termlist", Format: 1, Remedy: "upgrade this node"}

// Replica is the part of raftstore.Node that a Service uses.
type Replica interface {
	catalog.Viewer
	catalog.Proposer
	Leadership() membership.Leadership
	ProveLeadership(ctx context.Context) error
}

// Service implements clusterpb.HistoryServer.
type Service struct {
	clusterpb.UnimplementedHistoryServer
	replica Replica
	peers   *cluster.Cluster
	age     func() clusterpb.Age

	listing *semaphore.Weighted // guards the rest, and is held during a proposal
	terms   []term              // oldest first; empty if the store cannot keep them
	listed  uint64              // the term in which terms was brought up to date
}

// New returns a Service. It calls age only on the leader.
func New(replica Replica, peers *cluster.Cluster, age func() clusterpb.Age) *Service {
	return &Service{replica: replica, peers: peers, age: age, listing: semaphore.NewWeighted(1)}
}

// Confirm implements clusterpb.HistoryServer.
func (s *Service) Confirm(ctx context.Context, in *clusterpb.ConfirmRequest) (*clusterpb.ConfirmResponse, error) {
	leadership := s.replica.Leadership()
	if !leadership.Self {
		return s.forward(ctx, in)
	}
	terms, err := s.list(ctx, leadership.Term)
	if err != nil {
		return nil, err
	}
	now := &clusterpb.Point{LastWrite: s.lastWrite()}
	if last := len(terms) - 1; last >= 0 {
		now.Term, now.Nonce = terms[last].Number, terms[last].Nonce
	}
	isKnown := contains(terms, now, in.Seen)
	if !isKnown {
		// A deposed leader lacks the points of its successor too.
		if err := s.replica.ProveLeadership(ctx); err != nil {
			return nil, err
		}
	}
	if s.replica.Leadership() != leadership { // or now could have the record of a later term
		return nil, errNotLeader
	}
	return &clusterpb.ConfirmResponse{IsOther: !isKnown, Now: now, Age: s.age()}, nil
}

var errNotLeader = errors.New(errors.KindNotLeader, "this node is not the leader")

func contains(terms []term, now, seen *clusterpb.Point) bool {
	if seen.GetTerm() == 0 {
		return true
	}
	i := slices.IndexFunc(terms, func(t term) bool { return t.Number == seen.Term && t.Nonce == seen.Nonce })
	switch i {
	case -1:
		return false
	case len(terms) - 1:
		return seen.LastWrite <= now.LastWrite
	}
	return seen.LastWrite <= terms[i+1].After
}

func (s *Service) lastWrite() (index uint64) {
	s.replica.View(func(state *blockstore.State, _ uint64) { index = state.LastWriteIndex() })
	return index
}

// hasBegun reports whether the epoch of a term has begun. Until then, the store still takes records of the previous one,
// which their writers count to the previous term.
func (s *Service) hasBegun(number uint64) (begun bool) {
	s.replica.View(func(state *blockstore.State, _ uint64) { begun = uint64(state.Epoch()) >= number })
	return begun
}

// hasCatalog is false until a cluster that release 0.1 has founded has activated the catalog.
func (s *Service) hasCatalog() (isActive bool) {
	s.replica.View(func(state *blockstore.State, _ uint64) { isActive = state.Features().Has(blockstore.FeatureCatalog) })
	return isActive
}

// list returns the terms, to which it first adds the given one.
func (s *Service) list(ctx context.Context, number uint64) ([]term, error) {
	if err := s.listing.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.listing.Release(1)
	if s.listed != number && s.hasCatalog() {
		err := s.add(ctx, number)
		if err != nil && !errors.Is(err, errors.KindNoSpace) { // a full catalog must not keep clients out
			return nil, err
		}
		s.terms, s.listed = termsKind.Get(s.replica, "").Value, number
	}
	return s.terms, nil
}

// add returns once the entry is applied. Its acknowledgement may wait for a standby, which must delay no reader.
func (s *Service) add(ctx context.Context, number uint64) error {
	entry := termsKind.Get(s.replica, "")
	if entry.Err != nil || slices.ContainsFunc(entry.Value, func(t term) bool { return t.Number >= number }) {
		return nil
	}
	if !s.hasBegun(number) {
		return errors.New(errors.KindUnavailable, "the leader's lock service is still starting")
	}
	terms := append(entry.Value, term{Number: number, Nonce: rand.Uint64(), After: s.lastWrite()})
	acknowledged := make(chan error, 1)
	go func() {
		acknowledged <- termsKind.Put(ctx, s.replica, "", terms[max(0, len(terms)-termsMax):], entry.Version)
	}()
	for termsKind.Get(s.replica, "").Version == entry.Version {
		select {
		case err := <-acknowledged:
			return err
		case <-time.After(appliedPoll):
		}
	}
	return nil
}

func (s *Service) forward(ctx context.Context, in *clusterpb.ConfirmRequest) (*clusterpb.ConfirmResponse, error) {
	if in.IsForwarded {
		return nil, errNotLeader
	}
	ctx, cancel := s.peers.Attempt(ctx, forwardWait)
	defer cancel()
	conn, leader, err := s.peers.Leader(ctx)
	if err != nil {
		return nil, err
	}
	reply, err := clusterpb.NewHistoryClient(conn).Confirm(ctx, &clusterpb.ConfirmRequest{Seen: in.Seen, IsForwarded: true})
	s.peers.Failed(leader.Address, err)
	return reply, err
}
