package lockserver

import (
	"context"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/selfcheck"
)

// Close gives everything back through the holder, lets the lease go, and has
// the writer closed. Inodes held by their range alone are not asked for one by one:
// the file server flushes everything before. If ctx ends first, the
// session is left to run out and be fenced, and the error says so.
func (c *SessionClerk) Close(ctx context.Context) error {
	c.mu.Lock()
	if c.closing || c.ended != nil {
		err := c.ended
		c.mu.Unlock()
		c.stop()
		c.wg.Wait()
		return err
	}
	c.closing, c.table.keepAwake = true, true
	c.table.wakeAll()
	refusal := c.refusedLocked()
	var held []*clerkLock
	for _, l := range c.table.locks {
		for _, w := range l.waiters {
			w.finish(refusal)
		}
		l.waiters = nil
		if l.mode != None {
			held = append(held, l)
		}
	}
	h := c.holder
	c.mu.Unlock()
	err := c.giveAllUp(ctx, held)
	if err == nil {
		err = c.sayEnd(ctx, !h.OrphansLeft())
	}
	c.abandon()
	return err
}

// Abort implements Clerk.
func (c *SessionClerk) Abort(failure selfcheck.Failure) {
	c.mu.Lock()
	c.finishLocked(errors.New(errors.KindSessionEnded, "session %d has failed a check of its %s", c.ses.Writer, failure.Check))
	c.mu.Unlock()
	c.stop()
}

func (c *SessionClerk) giveAllUp(ctx context.Context, held []*clerkLock) error {
	const atOnce = 64
	for len(held) > 0 {
		n := min(len(held), atOnce)
		c.mu.Lock()
		for _, l := range held[:n] {
			if l.mode != None {
				c.startRevokeLocked(l, None)
			}
		}
		c.mu.Unlock()
		for _, l := range held[:n] {
			if err := c.waitFor(ctx, func() bool { return l.mode == None }); err != nil {
				return c.notClosed(err)
			}
		}
		held = held[n:]
	}
	return nil
}

func (c *SessionClerk) notClosed(err error) error {
	return errors.New(errors.KindOf(err), "could not close session %d, so its locks stay until its lease expires: %w", c.Session().Writer, err)
}

// waitFor polls a condition under mu, for what is rare.
func (c *SessionClerk) waitFor(ctx context.Context, cond func() bool) error {
	backoff := retry.Backoff{Min: 100 * time.Microsecond, Max: 20 * time.Millisecond}
	for {
		c.mu.Lock()
		ok, ended := cond(), c.ended
		c.mu.Unlock()
		switch {
		case ended != nil:
			return ended
		case ok:
			return nil
		}
		if backoff.Wait(ctx) != nil {
			return errors.New(errors.KindOf(ctx.Err()), "waiting for lock session %d: %w", c.Session().Writer, ctx.Err())
		}
	}
}

// sayEnd lets the lease go and asks, on this stream and the next, for the
// writer to be closed, until the server says that it is over.
func (c *SessionClerk) sayEnd(ctx context.Context, clean bool) error {
	c.leaseEnd.Store(0)
	for {
		var told *connection
		err := c.waitFor(ctx, func() bool {
			if c.conn != nil && (c.conn.attached || c.away.hasLapsed) {
				told = c.conn
				c.out.End = &End{Clean: clean}
				chans.Wake(c.wake)
			}
			return told != nil
		})
		if err == nil {
			err = c.waitFor(ctx, func() bool { return c.conn != told })
		}
		c.mu.Lock()
		over := c.ended != nil
		c.mu.Unlock()
		if over {
			return nil
		}
		if err != nil {
			return c.notClosed(err)
		}
	}
}
