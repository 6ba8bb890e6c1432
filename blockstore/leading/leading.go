// Package leading runs the work that only the leader does.
//
// Such work is a function that returns when its context ends. Run calls it once for each term in which this node leads,
// and ends its context with the term. So the work does not ask who leads, and its local variables last for one term.
//
// A node learns late that its term is over, so the work of two nodes may overlap. Whatever must not happen twice has to
// be a log entry, or to rest on a proof of leadership.
package leading

import (
	"context"
	"sync"

	"dfs/internal/vocab/membership"
)

// Replica is the part of blockstore.Proposer that Run uses.
type Replica interface {
	WatchLeadership(ctx context.Context) <-chan membership.Leadership
}

// Run calls work for each term in which this node leads. A call begins only after the previous one has returned. Run
// returns once ctx has ended or the replica has closed, and work has returned.
func Run(ctx context.Context, replica Replica, work func(ctx context.Context, term uint64)) {
	changes := replica.WatchLeadership(ctx)
	var now membership.Leadership
	for running := true; running; {
		began := now
		term, endTerm := context.WithCancel(context.WithValue(ctx, lifetimeKey{}, ctx))
		var working sync.WaitGroup
		if began.Self {
			working.Go(func() { work(term, began.Term) })
		}
		now, running = awaitChange(ctx, changes, began)
		endTerm()
		working.Wait()
	}
}

// awaitChange returns the next leadership with another term or another role for this node, or false if none will come.
func awaitChange(ctx context.Context, changes <-chan membership.Leadership, old membership.Leadership,
) (membership.Leadership, bool) {
	for {
		select {
		case <-ctx.Done():
			return old, false
		case now, open := <-changes:
			if !open {
				return old, false
			}
			if now.Self != old.Self || now.Term != old.Term {
				return now, true
			}
		}
	}
}

type lifetimeKey struct{}

// Lifetime returns the context that Run was given, if ctx comes from Run, and else ctx itself. It is for a step that the
// end of a term must not interrupt, but a stop of the node may.
func Lifetime(ctx context.Context) context.Context {
	if lifetime, found := ctx.Value(lifetimeKey{}).(context.Context); found {
		return lifetime
	}
	return ctx
}
