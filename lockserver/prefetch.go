package lockserver

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/chans"
)

// Prefetch takes those of the inode locks that no other session holds in a conflicting mode or waits for. It causes no
// revoke, and pins nothing: Held and TryAcquire show what it got. The ids may name inodes that were never allocated.
// It returns when the leader has replied, the connection has broken, or ctx has ended. It takes nothing while the
// session is not attached.
func (c *SessionClerk) Prefetch(ctx context.Context, mode Mode, ids []LockID) {
	done := c.requestPrefetch(mode, ids)
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-c.done:
	case <-ctx.Done():
	}
}

// requestPrefetch returns a channel that is closed at the reply, or nil if there is nothing to request.
func (c *SessionClerk) requestPrefetch(mode Mode, ids []LockID) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.conn
	if k == nil || !k.attached || len(k.prefetch.pending) >= prefetchesMax || c.refusedLocked() != nil {
		return nil
	}
	var missing []LockID
	for _, id := range ids[:min(len(ids), messageItemsMax)] {
		l := c.table.find(id)
		if l == nil && !c.implicit(id) || l != nil && l.mode < mode && l.asked == None && l.revoke == revokeNone {
			missing = append(missing, id)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	done := make(chan struct{})
	k.prefetch.sent++
	k.prefetch.pending = append(k.prefetch.pending, done)
	c.out.Prefetches = append(c.out.Prefetches, Prefetch{Number: k.prefetch.sent, Mode: mode, IDs: missing})
	chans.Wake(c.wake)
	return done
}

// prefetchesMax bounds the prefetches of one connection that await a reply.
const prefetchesMax = 64

// prefetchState tracks the prefetches of one connection. The leader replies to them in order.
type prefetchState struct {
	sent    uint64          // the number of the newest one
	pending []chan struct{} // of those without a reply, oldest first
}

// finish ends the waits for the prefetches up to the given number.
func (p *prefetchState) finish(number uint64) {
	for len(p.pending) > 0 && p.sent-uint64(len(p.pending)) < number {
		close(p.pending[0])
		p.pending = p.pending[1:]
	}
}

// prefetch grants the free locks of p. The table knows the ranges of all inodes below end. It stops at the limits on
// locks, because the eviction that follows would revoke.
func (t *Table) prefetch(now time.Time, id blockstore.WriterID, stream uint64, p Prefetch, end LockID) {
	s := t.live(id, stream)
	if s == nil || !s.ready || t.awaited > 0 {
		return
	}
	w := waiter{s: s, mode: p.Mode, since: now}
	for _, id := range p.IDs {
		if len(s.locks) >= t.o.SessionLocksMax || len(t.locks)-t.idle.Len() >= t.o.LocksMax {
			return
		}
		if id < end && t.freeFor(id, w) {
			l := t.entry(now, id)
			t.grant(now, l, w)
			t.settle(l)
		}
	}
}

// freeFor reports whether w lacks the lock and can get it without affecting another session or a revoke.
func (t *Table) freeFor(id LockID, w waiter) bool {
	l := t.locks[id]
	if l == nil {
		return t.implicitHolder(id) == nil
	}
	if h := l.holdOf(w.s); h != nil && (h.mode >= w.mode || h.revoking) {
		return false
	}
	return len(l.queue) == 0 && l.fits(w)
}
