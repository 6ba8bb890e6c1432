package lockserver

import (
	"dfs/internal/base/chans"
)

const (
	// evictorsMax bounds the goroutines that give back locks beyond ClerkOptions.LocksMax.
	evictorsMax = 64
	// evictorBacklog is the number of excess locks for each of those goroutines. Most evictions wait for nothing, so one
	// goroutine keeps up.
	evictorBacklog = 256
)

// excessLocked is how many locks beyond the limit are held and not being evicted.
func (c *SessionClerk) excessLocked() int {
	return c.table.countHeld() - c.table.evicts - c.o.LocksMax
}

// countHeld leaves out the locks that are held by a range.
func (t *clerkTable) countHeld() int { return t.held.Len() + len(t.dormant.locks) }

// evictLocked keeps the table within its limits after a lock has entered it.
func (c *SessionClerk) evictLocked() {
	t := &c.table
	t.trim()
	if t.evictors < evictorsMax && c.excessLocked() > t.evictors*evictorBacklog {
		t.evictors++
		c.wg.Go(c.evictExcess)
	}
}

// evictExcess gives back idle locks, one after another, while there are too many.
func (c *SessionClerk) evictExcess() {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := &c.table
	for c.excessLocked() > 0 && c.refusedLocked() == nil {
		l := t.victim()
		if l == nil {
			break
		}
		t.evicts++
		l.revoke, l.to, l.again, l.evicted = revokePreparing, None, false, true
		c.mu.Unlock()
		c.giveUp(l)
		c.mu.Lock()
		t.evicts--
	}
	t.evictors--
	chans.Wake(c.wake)
}

// Discard keeps a lock that is in use. It also keeps one of an own range, which takes no memory.
func (c *SessionClerk) Discard(ino, index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.table.find(LockID(ino))
	if l == nil || l.number == 0 || l.mode == None || l.inUse() || c.refusedLocked() != nil {
		return
	}
	l.evicted = true
	c.releasedLocked(l, None, index, false)
}

// inUse reports whether the lock is pinned, awaited or being revoked.
func (l *clerkLock) inUse() bool { return l.pins > 0 || l.revoke != revokeNone || len(l.waiters) > 0 }

// victim returns an idle lock, or nil if it finds none.
func (t *clerkTable) victim() *clerkLock {
	if id, ok := t.dormant.oldest(); ok {
		return t.wake(id)
	}
	for range 2 * t.held.Len() { // the first round may only clear the marks of use
		if l := t.nextIdle(); l != nil {
			return l
		}
	}
	return nil
}
