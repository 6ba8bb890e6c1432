package fstest

import (
	"dfs/internal/base/errors"
	"dfs/lockserver"
)

// absence is a clerk's state at the lock service. Locks.mu guards it.
type absence uint8

const (
	present absence = iota
	absent
	needed // somebody has asked for one of its locks in earnest
)

// Leave makes the session absent. Optional requests for its locks are declined. Any other ends the session, also for a
// shared lock.
func (c *Clerk) Leave() {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	c.absent = absent
}

// Return ends the absence, and reports whether the session has survived it.
func (c *Clerk) Return() bool {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	if c.absent == needed {
		return false
	}
	c.absent = present
	return true
}

// need takes the place of a revoke. The caller holds Locks.mu.
func (c *Clerk) need() {
	if c.absent == absent {
		c.absent = needed
		go c.End(errors.Of(errors.KindSessionEnded))
	}
}

// isBlockedByAbsent reports whether an absent session is in the way of r. The caller holds Locks.mu.
func (c *Clerk) isBlockedByAbsent(r lockserver.Request) bool {
	c.t.ownAll(r.ID)
	for other, h := range c.t.state(r.ID).holders {
		conflicts := r.Mode == lockserver.Exclusive || h.mode == lockserver.Exclusive
		if other != c && other.absent != present && conflicts {
			return true
		}
	}
	return false
}
