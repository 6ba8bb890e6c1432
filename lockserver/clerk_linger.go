package lockserver

import (
	"slices"
	"time"

	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
)

// A lock that is wanted elsewhere is worth keeping a little while its holder is in the midst of using it: what giving it up costs
// (a commit, the caches, two round trips) is then shared by many operations, as by tasks that append to one file or
// make files in one directory. Operations of one task come with pauses between them, so a lock without pins may still be
// in use; and one that is passed to and fro, an operation each time, is not.
//
// So a revoke first waits while pins keep coming, at most until the grant has a certain age, and looks at them now and then. Both
// times follow what it takes to give a lock up here: on a fast machine they are ClerkOptions.MinHold and lingerStep. A lock on which
// no pin came twice in a row is given up at once the next times: 1, then 3, 7, … up to 63 revokes.

const (
	lingerStep, lingerStepMax = time.Millisecond, 5 * time.Millisecond
	// minHoldGrowth is how many times MinHold a lock in use is kept at most.
	minHoldGrowth = 5
	// While a lock is in use, giving it up may take one part in holdCosts of the time; and one waits for the next use as long as
	// stepCosts times that.
	holdCosts, stepCosts = 24, 2
	// lingerSharedPart is how much shorter a shared lock is kept: who waits for it wants to change something.
	lingerSharedPart = 5
	// A writer delays a reader by at most MinHold / lingerDowngradePart. The reader returns the lock without a commit,
	// so a longer delay would save little.
	lingerDowngradePart = 3
	// A far writer spends the first round trip of its hold on reading what it will change.
	farHoldTrips, farHoldMax = 2, 500 * time.Millisecond
	// A lock in use is kept for one part in waitedPart of the wait for it.
	waitedPart = 8
	// habitsMax bounds the locks whose habits are known.
	habitsMax = 4096
	// habitFailsMax bounds the revokes without a wait to 1<<(habitFailsMax-1) - 1.
	habitFailsMax = 7
)

// habit is what waiting brought at the last revokes of a lock.
type habit struct{ fails, skip uint8 }

// linger keeps the lock while it is in use, for a bounded time. mu is held, and let go while waiting.
func (c *SessionClerk) linger(l *clerkLock) {
	limit := min(max(c.o.MinHold, holdCosts*c.table.cost), minHoldGrowth*c.o.MinHold)
	step := min(max(lingerStep, stepCosts*c.table.cost), lingerStepMax)
	switch {
	case l.mode != Exclusive:
		limit = max(limit/lingerSharedPart, c.o.MinHold/2)
	case l.to == Shared:
		limit = c.o.MinHold / lingerDowngradePart
	}
	if l.granted.IsZero() || time.Since(l.granted) >= limit || !c.expectsUse(l.id) {
		limit = 0
	}
	limit = max(limit, c.leastHold(l))
	if time.Since(l.granted) >= limit {
		return
	}
	used := false
	for left := limit - time.Since(l.granted); left > 0 && !l.wantsMore() && !c.closing; left = limit - time.Since(l.granted) {
		seen := l.pinned
		c.mu.Unlock()
		ok := retry.Sleep(c.ctx, min(left, step)) == nil
		c.mu.Lock()
		if !ok || l.pinned == seen && l.pins == 0 {
			break
		}
		used = used || l.pinned != seen
	}
	c.learn(l.id, used)
}

// leastHold is how long after its grant a lock in use is kept, whatever its habit. One system call is several
// operations, such as a lookup and a create. If the lock left between them, the call would wait for it a second time,
// which is costly if this session or its rival is far.
func (c *SessionClerk) leastHold(l *clerkLock) time.Duration {
	switch part := l.waited / waitedPart; {
	case l.mode != Exclusive:
		return 0
	case progress.IsFar(c.o.Link) && l.to == None:
		return min(farHoldTrips*c.o.Link.RoundTrip(), farHoldMax)
	case part < lingerStep:
		return 0
	default:
		return min(part, c.o.MinHold)
	}
}

// noteCost takes into account how long it took to give an exclusive lock up.
func (t *clerkTable) noteCost(took time.Duration) {
	took = min(took, lingerStepMax)
	if t.cost == 0 {
		t.cost = took
	}
	t.cost += (took - t.cost) / 8
}

// wantsMore reports that somebody here waits for a mode that is not held: only giving the lock up brings that.
func (l *clerkLock) wantsMore() bool {
	return slices.ContainsFunc(l.waiters, func(w *lockWaiter) bool { return w.mode > l.mode })
}

// expectsUse tells by the last revokes whether waiting is worth it.
func (c *SessionClerk) expectsUse(id LockID) bool {
	h, known := c.table.habits[id]
	if !known || h.skip == 0 {
		return true
	}
	h.skip--
	c.table.habits[id] = h
	return false
}

// learn notes whether the lock was used during a wait.
func (c *SessionClerk) learn(id LockID, used bool) {
	if used {
		delete(c.table.habits, id)
		return
	}
	h := c.table.habits[id]
	if len(c.table.habits) >= habitsMax {
		clear(c.table.habits)
	}
	h.fails = min(h.fails+1, habitFailsMax)
	h.skip = 1<<(h.fails-1) - 1
	c.table.habits[id] = h
}
