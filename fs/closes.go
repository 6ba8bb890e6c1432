package fs

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/retry"
	"dfs/lockserver"
)

// thinReleaseWait is how long after a thin client's Flush its Release is expected. A node cannot ask a thin mount
// whether a close was the descriptor's last one.
const thinReleaseWait = 500 * time.Millisecond

// thinCloses has the owners whose locks of a file have outlasted a thin client's Flush. A Release may be about to free those.
type thinCloses struct {
	mu  sync.Mutex
	due map[lockOwner]time.Time // of the Release
}

// noteClose is called at each close(2), when the closer's POSIX locks are gone.
func (s *Server) noteClose(h *handle) {
	ss := s.cur.Load()
	if h.kernel || ss == nil {
		return
	}
	h.mu.Lock()
	owners := slices.Clone(h.owners)
	h.mu.Unlock()
	if len(owners) > 0 {
		n := ss.nodes.get(h.ino)
		defer ss.nodes.put(n)
		n.closes.expect(owners)
	}
}

func (c *thinCloses) expect(owners []lockOwner) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.due == nil {
		c.due = map[lockOwner]time.Time{}
	}
	now := time.Now()
	maps.DeleteFunc(c.due, func(_ lockOwner, due time.Time) bool { return now.After(due) })
	for _, o := range owners {
		c.due[o] = now.Add(thinReleaseWait)
	}
}

// DrainCloses returns when the closed descriptors of a file have released their flocks and OFD locks, or when ctx ends.
// The lock service asks for that before it refuses somebody a lock.
func (s *Server) DrainCloses(ctx context.Context, id lockserver.LockID) {
	if inv := s.opts.Invalidator; inv != nil {
		inv.DrainReleases(ctx, Ino(id))
	}
	ss := s.cur.Load()
	if ss == nil {
		return
	}
	n := ss.nodes.get(uint64(id))
	defer ss.nodes.put(n)
	n.closes.mu.Lock()
	expected := maps.Clone(n.closes.due)
	n.closes.mu.Unlock()
	backoff := retry.Backoff{Min: time.Millisecond, Max: 20 * time.Millisecond}
	for o, due := range expected {
		for time.Now().Before(due) && ss.be.Clerk.HoldsFileLock(id, o.owner, o.flock) {
			if backoff.Wait(ctx) != nil {
				return
			}
		}
	}
}
