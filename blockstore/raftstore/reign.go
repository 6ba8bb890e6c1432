package raftstore

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/internal/base/chans"
	"dfs/internal/base/retry"
)

// reign follows who leads, and tells watchers. This node counts as leader (Self) of a term only after an entry
// that it proposed in that term was applied here: so it has applied everything of earlier terms.
type reign struct {
	view       *clusterView
	proposer   *proposer
	membership *membership
	applier    *applier.Applier
	onLead     func() // called when a term is confirmed
	log        *slog.Logger

	mu       sync.Mutex
	last     blockstore.Leadership // told last
	watchers map[chan blockstore.Leadership]struct{}
	begin    uint64 // the term whose first entry is under way; only the watching goroutine uses it
}

// publish tells every watcher, if something changed.
func (g *reign) publish(l blockstore.Leadership) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if l == g.last {
		return
	}
	g.last = l
	for c := range g.watchers {
		replace(c, l)
	}
}

// replace puts l into c, whose one place may hold an older value. Called with mu held, so there is one sender.
func replace(c chan blockstore.Leadership, l blockstore.Leadership) {
	select {
	case <-c:
	default:
	}
	c <- l
}

func (g *reign) close() {
	g.publish(blockstore.Leadership{Term: g.view.confirmedTerm.Load()})
	g.mu.Lock()
	defer g.mu.Unlock()
	for c := range g.watchers {
		close(c)
	}
	g.watchers = nil
}

// WatchLeadership is blockstore.Proposer's. The channel is closed when ctx ends or the node is closed.
func (g *reign) WatchLeadership(ctx context.Context) <-chan blockstore.Leadership {
	c := make(chan blockstore.Leadership, 1)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.watchers == nil {
		c <- blockstore.Leadership{}
		close(c)
		return c
	}
	c <- g.last
	g.watchers[c] = struct{}{}
	context.AfterFunc(ctx, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if _, ok := g.watchers[c]; ok {
			delete(g.watchers, c)
			close(c)
		}
	})
	return c
}

// watchRaft runs until the node closes.
func (g *reign) watchRaft(ctx context.Context, r *raft.Raft) {
	var begins sync.WaitGroup
	defer begins.Wait()
	events := make(chan raft.Observation, 16)
	o := raft.NewObserver(events, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation:
			return true
		}
		return false
	})
	r.RegisterObserver(o)
	defer r.DeregisterObserver(o)
	begun := make(chan struct{}, 1)
	tick := time.NewTicker(time.Second) // in case an event was dropped
	defer tick.Stop()
	for {
		g.lookAtRaft(ctx, r, &begins, begun)
		select {
		case <-events:
		case <-begun:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// lookAtRaft begins a reign if there is a new one, and publishes what is known.
func (g *reign) lookAtRaft(ctx context.Context, r *raft.Raft, begins *sync.WaitGroup, begun chan struct{}) {
	term := r.CurrentTerm()
	if r.State() == raft.Leader && g.view.confirmedTerm.Load() != term && g.begin != term {
		g.begin = term
		if g.view.voterCount() > 1 && g.applier.LiftHold() {
			g.log.Warn("a hold of apply was lifted because this node became the leader")
		}
		begins.Go(func() {
			g.beginReign(ctx, r, term)
			chans.Wake(begun)
		})
	}
	g.publish(g.view.Leadership())
}

// beginReign commits the first entry of term, and marks the term as confirmed once it is applied here.
func (g *reign) beginReign(ctx context.Context, r *raft.Raft, term uint64) {
	for r.State() == raft.Leader && r.CurrentTerm() == term && !g.view.isClosing() {
		if g.applier.Copying() { // nothing is applied here for as long as that takes: another is to lead
			_ = g.proposer.commitOwn() // others that were restarted are ready to lead, and to be copied from, behind an entry of this term
			_ = g.membership.TransferLeadership(ctx, "")
		} else if err := g.membership.openTerm(ctx); err == nil && r.State() == raft.Leader && r.CurrentTerm() == term {
			// Had the entry been of a later term, that term would be the current one now.
			g.view.confirmedTerm.Store(term)
			g.log.Info("this node leads", "term", term, "applied", g.applier.Applied())
			g.onLead()
			return
		}
		_ = retry.Sleep(ctx, 50*time.Millisecond) // the loop ends with the node
	}
}
