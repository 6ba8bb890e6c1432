package raftstore

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/internal/base/retry"
)

const (
	// handOnEvery is how often a leader that avoids leading looks for a successor.
	handOnEvery = 5 * time.Second
	// Each transfer pauses all writes, even if it fails or the leadership comes back. So the pause before the next one to
	// the same voter grows by handOnGrowth: 1, 4, 16 minutes and so on. It starts anew after twice handOnPauseMax.
	handOnPauseMin = time.Minute
	handOnPauseMax = 6 * time.Hour
	handOnGrowth   = 4
)

// candidate is another voter that answers, can be read, and has a sound path.
type candidate struct {
	Member
	// isPreferred says that it does not avoid leading, and that its log has all that was applied here.
	isPreferred bool
	ledRecently bool
}

// candidates asks the members until ctx ends. The one that has applied the most comes first.
func (ms *membership) candidates(ctx context.Context) (found []candidate) {
	term, applied := ms.view.raft().CurrentTerm(), ms.applier.Applied()
	var mu sync.Mutex
	cards := map[blockstore.NodeID]*identity.Card{}
	members := ms.askMembers(ctx, func(ctx context.Context, m *Member) bool {
		var probing sync.WaitGroup
		defer probing.Wait()
		probing.Go(func() {
			card, _ := ms.discovery.Probe(ctx, m.reachedAt()) // a voter without a card is only not preferred
			mu.Lock()
			defer mu.Unlock()
			cards[m.ID] = card
		})
		return ms.checkPath(ctx, m.ID) == nil
	})
	for _, m := range slices.Backward(members) {
		if !m.Voter || m.Self || m.LastContact.IsZero() {
			continue
		}
		c := candidate{Member: m}
		if card := cards[m.ID]; card != nil {
			isCurrent := ms.followers.Has(identity.ServerID(m.ID, card.Incarnation), term, applied)
			c.isPreferred = isCurrent && !card.AvoidsLeading
			c.ledRecently = card.LedRecently
		}
		found = append(found, c)
	}
	slices.SortStableFunc(found, func(a, b candidate) int { return cmp.Compare(b.Applied, a.Applied) })
	return found
}

// successor names the first preferred candidate, or else the first one; "": there is none within a heartbeat timeout.
// Raft itself takes the first voter whose log is as long as any, though it may be dead, or copy from others.
func (ms *membership) successor(ctx context.Context) blockstore.NodeID {
	ctx, cancel := context.WithTimeout(ctx, ms.heartbeat)
	defer cancel()
	for {
		found := ms.candidates(ctx)
		for _, c := range found {
			if c.isPreferred {
				return c.ID
			}
		}
		if len(found) > 0 {
			return found[0].ID
		}
		if retry.Sleep(ctx, 50*time.Millisecond) != nil {
			return ""
		}
	}
}

// succession passes the leadership on if this node avoids leading. It lasts across terms.
type succession struct {
	membership *membership
	log        *slog.Logger
	last       map[blockstore.NodeID]transfer
}

// transfer is an attempt to make a voter the leader.
type transfer struct {
	at    time.Time
	pause time.Duration // before the next one
}

func (t transfer) next(now time.Time) transfer {
	if now.Sub(t.at) > 2*handOnPauseMax {
		return transfer{at: now, pause: handOnPauseMin}
	}
	return transfer{at: now, pause: min(handOnGrowth*t.pause, handOnPauseMax)}
}

// lead is work for leading.Run, on every node.
func (s *succession) lead(ctx context.Context, _ uint64) {
	own := s.membership.discovery
	for own.AvoidsLeading && retry.Sleep(ctx, handOnEvery) == nil {
		if to := s.choose(ctx); to != "" {
			s.handOn(ctx, to)
		}
	}
	<-ctx.Done()
	own.NoteLed()
}

// choose returns "" if this node should go on leading.
func (s *succession) choose(ctx context.Context) blockstore.NodeID {
	ctx, cancel := context.WithTimeout(ctx, s.membership.heartbeat)
	defer cancel()
	for _, c := range s.membership.candidates(ctx) {
		last := s.last[c.ID]
		if c.isPreferred && !c.ledRecently && time.Since(last.at) >= last.pause {
			return c.ID
		}
	}
	return ""
}

func (s *succession) handOn(ctx context.Context, to blockstore.NodeID) {
	s.last[to] = s.last[to].next(time.Now())
	s.log.Info("this node avoids leading, and hands the leadership on", "to", to)
	if err := s.membership.TransferLeadership(ctx, to); err != nil && ctx.Err() == nil {
		s.log.Warn("this node goes on leading", "err", err, "to", to, "next_try_in", s.last[to].pause)
	}
}
