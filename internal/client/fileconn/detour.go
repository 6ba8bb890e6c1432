package fileconn

import (
	"context"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
)

// A client cannot tell a dropout of its link from the death of its node, so it goes on with any node that answers. But its
// file locks are on the old node, which keeps them for filerpc.Options.Grace. So the client also tries to return there.
// Meanwhile only two kinds of call wait: those through a descriptor of a locked file, and requests for locks.
//
// No lock is ever set again. The same incarnation proves that the node has kept the client's handles all the time.

const (
	// returnWait is how long after the old node's last reply the client tries to return. It covers a dropout of a lease
	// (10 s), the time between two replies (membersEvery), and a new connection whose first packets were lost.
	returnWait = cluster.SilenceMax
	// returnWaitMin is the least time for that once another node has answered. It serves longer dropouts.
	returnWaitMin = 2 * time.Second
	// setbacksMax is how often the old node may fail one call, while it answers others, before the client stays away.
	setbacksMax = 3
)

// detour lasts from the loss of a node that may hold file locks of the client, until the client is back there or has
// given it up.
type detour struct {
	from *Attachment
	over chan struct{} // closed at its end
}

// dropLocked gives up the attachment in use, and begins a detour if its node may hold locks.
func (c *Conn) dropLocked() {
	a := c.current
	a.close()
	c.current = nil
	if c.detour == nil && c.mayHoldLocksLocked(a) {
		c.detour = &detour{from: a, over: make(chan struct{})}
	}
}

func (c *Conn) mayHoldLocksLocked(a *Attachment) bool {
	for _, held := range c.locks {
		if held.on == a.Incarnation {
			return true
		}
	}
	return a.lockCalls.Load() > 0
}

// isLockedOn reports whether the client has locked the file, through any descriptor, on the node of a. Conn.mu is held.
func (o *Open) isLockedOn(a *Attachment) bool {
	for owner, held := range o.c.locks {
		if owner.ino == o.ino && held.on == a.Incarnation {
			return true
		}
	}
	return false
}

// beginUnlockingLocked counts the Close of a file with locks as a lock call. If the request is lost, the client must
// return and repeat it, or the locks would block everybody until the node forgets the client. o.mu and o.c.mu are held.
func (o *Open) beginUnlockingLocked() {
	if a := o.c.current; a != nil && len(o.locks) > 0 && o.unlocking.CompareAndSwap(nil, a) {
		a.lockCalls.Add(1)
	}
}

// continueDetourLocked ends the detour if the new attachment a is to the old node, and otherwise tries to return.
func (c *Conn) continueDetourLocked(a *Attachment) {
	d := c.detour
	switch {
	case d == nil:
	case a.Incarnation == d.from.Incarnation || a.Addr == d.from.Addr:
		c.endDetourLocked()
	default:
		wait := max(returnWait-time.Since(d.from.heard), returnWaitMin)
		if c.wait > 0 {
			wait = min(wait, c.wait)
		}
		go c.returnFrom(a, d, wait)
	}
}

func (c *Conn) endDetourLocked() {
	close(c.detour.over)
	c.detour = nil
}

// returnFrom replaces a with an attachment to the old node, or gives that node up. If a fails first, the detour goes on.
func (c *Conn) returnFrom(a *Attachment, d *detour, wait time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	go func() {
		select {
		case <-a.dead:
		case <-d.over:
		case <-ctx.Done():
		}
		cancel()
	}()
	back := c.reattach(ctx, d.from)
	c.mu.Lock()
	defer c.mu.Unlock()
	stillWanted := c.detour == d && c.current == a && !a.isDead()
	switch {
	case stillWanted && back != nil:
		a.close() // its calls are repeated, as after any failure
		c.useLocked(back)
	case stillWanted:
		c.endDetourLocked()
	case back != nil:
		back.close()
	}
}

// reattach attaches to the node of old again, for as long as that is silent. It returns nil if ctx ends, if the node is
// down or refuses, or if it has forgotten the client.
func (c *Conn) reattach(ctx context.Context, old *Attachment) *Attachment {
	for {
		var watch cluster.RefusalWatch
		a, err := c.attach(ctx, old.Addr, &watch)
		if err == nil && a.Incarnation == old.Incarnation {
			return a
		}
		if err == nil {
			a.close()
			return nil
		}
		silent := !watch.HostReplied() || errors.Is(err, errors.KindTimeout)
		if !silent || retry.Sleep(ctx, retryPause) != nil {
			return nil
		}
	}
}

// awaitDetour waits for the end of a detour whose old attachment concerns the call. concerns runs under Conn.mu. The
// error is Lost if a is no longer in use, so that the call is repeated.
func (c *Conn) awaitDetour(ctx context.Context, a *Attachment, concerns func(old *Attachment) bool) error {
	for {
		c.mu.Lock()
		d := c.detour
		inUse := c.current == a
		mustWait := d != nil && concerns(d.from)
		c.mu.Unlock()
		if !inUse || a.isDead() {
			return errors.New(errors.KindUnavailable, "the connection to %s has ended", a.Addr)
		}
		if !mustWait {
			return nil
		}
		select {
		case <-d.over:
		case <-a.dead:
		case <-ctx.Done():
			return errors.New(errors.KindOf(ctx.Err()), "waiting for %s, which holds file locks: %w", d.from.Addr, ctx.Err())
		}
	}
}

// countSetback returns a call's count of setbacks after it has failed on a. Without their limit, the client would
// return for ever to a node that accepts connections and cannot serve.
func (c *Conn) countSetback(a *Attachment, setbacks int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detour == nil || c.detour.from != a || time.Since(a.heard) > 2*membersEvery {
		return setbacks
	}
	setbacks++
	if setbacks >= setbacksMax {
		c.endDetourLocked()
	}
	return setbacks
}
