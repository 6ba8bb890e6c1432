package fs

import (
	"context"

	"dfs/internal/base/progress"
	"dfs/internal/vocab/away"
)

// This file has the flushes and replies of a session that may be absent. Package away has the rules, and resume.go what
// passes on to the next session.

// answerEntry is answer for a change that returns e. After a lapse the kernel must not cache e, because it would get the
// timeout from the lease of the next session, which lacks the locks.
func (g *sessionGuard) answerEntry(ctx context.Context, e *Entry) error {
	err := g.ss.answer(ctx, true)
	if g.ss.hasSavedAll.Load() {
		e.AttrCacheable, e.NameCacheable = false, false
	}
	return err
}

// unlessDeclined hides the error of work that can wait until an absent mount is back.
func unlessDeclined(err error) error {
	if away.IsDeclined(err) {
		return nil
	}
	return err
}

// flushChanges is flush for the whole mount. In a dropout it does not wait for records whose loss costs nothing, such as
// the pool's bookkeeping.
func (g *sessionGuard) flushChanges(ctx context.Context) error {
	if !g.mayBeAbsent() {
		return g.ss.flush(ctx, 0)
	}
	needed, giveUp := context.WithCancel(ctx)
	defer giveUp()
	defer progress.Follow(needed, func() bool {
		if !g.inContact() && len(g.ss.nodes.unsaved()) == 0 {
			giveUp()
		}
		return false
	})()
	err := g.ss.flush(needed, 0)
	if hasGivenUp := needed.Err() != nil && ctx.Err() == nil; hasGivenUp {
		return nil
	}
	return err
}

// endsLosslessly reports whether flushLapsed has saved all changes. It waits for the end of a lapsed session.
func (g *sessionGuard) endsLosslessly(ctx context.Context) bool {
	return g.ss.hasReached(stateLapsed) && g.s.awaitEnd(ctx, g.ss) == nil && g.ss.hasSavedAll.Load()
}
