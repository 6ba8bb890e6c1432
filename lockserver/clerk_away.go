package lockserver

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
)

// This file is the clerk's side of absence. table_absence.go has the protocol.

// clerkAway is guarded by SessionClerk.mu, except for heardUntil.
type clerkAway struct {
	isAllowed   bool
	predecessor away.Predecessor
	hasLapsed   bool
	flush       func(context.Context) error // may be nil

	heardUntil atomic.Int64 // by Clock: away.SilenceMax after the leader's last message
}

// AllowAbsence lets the session outlast its lease. It must precede Start. p is the same mount's previous session, or
// zero. The leader ends that session's absence.
func (c *SessionClerk) AllowAbsence(p away.Predecessor) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.away.isAllowed = true
	c.away.predecessor = p
}

// Away implements Clerk.
func (c *SessionClerk) Away() away.Clerk {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.away.isAllowed {
		return nil
	}
	return awayClerk{c}
}

// awayClerk implements away.Clerk.
type awayClerk struct{ c *SessionClerk }

func (a awayClerk) InContact() bool {
	c := a.c
	return c.o.Clock() < time.Duration(min(c.away.heardUntil.Load(), c.leaseEnd.Load()))
}

func (a awayClerk) AwaitContact(ctx context.Context) error {
	return a.c.awaitLeader(ctx, "a message from the leader", a.InContact)
}

func (a awayClerk) OnLapse(flush func(context.Context) error) {
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	a.c.away.flush = flush
}

func (c *SessionClerk) helloPart() away.ClientPart {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.away.predecessor
	return away.ClientPart{MayBeAbsent: c.away.isAllowed, Predecessor: away.Predecessor{Writer: p.Writer, Token: p.Token}}
}

// heardLocked notes a message of a leader that has accepted the claims.
func (c *SessionClerk) heardLocked() {
	now := c.o.Clock()
	if before := c.away.heardUntil.Swap(int64(now + away.SilenceMax)); time.Duration(before) <= now {
		c.signalLeaseLocked()
	}
}

// lapsedLocked begins to end a session whose welcome says that it has lapsed.
func (c *SessionClerk) lapsedLocked() {
	if !c.away.hasLapsed {
		c.away.hasLapsed = true
		c.wg.Go(c.endLapsed)
	}
}

func (c *SessionClerk) hasLapsed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.away.hasLapsed
}

// endLapsed sends the records of a lapsed session, and ends it. Its exclusive locks still protect those records.
func (c *SessionClerk) endLapsed() {
	c.mu.Lock()
	flush := c.away.flush
	c.mu.Unlock()
	c.o.Logger.Info("the shared locks have lapsed; saving the changes before the next session", "session", c.Session().Writer)
	for flush != nil && flush(c.ctx) != nil {
		if retry.Sleep(c.ctx, syncRetryPause) != nil {
			return
		}
	}
	_ = c.sayEnd(c.ctx, false) // fails only if the session is abandoned meanwhile
}

// declinedLocked ends the optional waits for a lock. For the other waits, the lock is requested again.
func (c *SessionClerk) declinedLocked(id LockID) {
	l := c.table.find(id)
	if l == nil {
		return
	}
	l.asked = None
	l.waiters = slices.DeleteFunc(l.waiters, func(w *lockWaiter) bool {
		if w.optional {
			w.finish(errors.New(errors.KindBusy, "%s was not requested: %w", describe(id), away.ErrDeclined))
		}
		return w.optional
	})
	c.serveLocked(l)
	c.tidyLocked(l)
}
