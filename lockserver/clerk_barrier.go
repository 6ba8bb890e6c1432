package lockserver

import (
	"context"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/retry"
)

// Syncer may be implemented by a Holder too. SyncAll returns nil once every operation that had returned before the call
// is durable. The clerk calls it for Server.Barrier, and retries after an error. A Holder that buffers no changes needs
// no Syncer.
type Syncer interface {
	SyncAll(ctx context.Context) error
}

// reserver is a Holder that reserves blocks ahead of need.
type reserver interface {
	ReturnReservation(ctx context.Context) error
}

// grantee is a Holder that writes to the pool. The flush that follows EndGrants makes the end of all its grants durable.
type grantee interface {
	EndGrants() error
}

// syncRetryPause is the time between two attempts to flush for a barrier.
const syncRetryPause = 100 * time.Millisecond

// syncRequest is a Sync that has arrived. Its number is valid only on its connection.
type syncRequest struct {
	conn      *connection
	number    uint64
	recall    bool
	endGrants bool
}

// clerkSync is the clerk's part in barriers. One goroutine flushes, and each flush serves all earlier requests.
type clerkSync struct {
	newest  syncRequest
	running bool
}

// syncLocked takes a Sync from the leader.
func (c *SessionClerk) syncLocked(request syncRequest) {
	c.sync.newest = request
	if !c.sync.running {
		c.sync.running = true
		c.wg.Go(c.runSyncs)
	}
}

// runSyncs flushes and replies until the newest request is served.
func (c *SessionClerk) runSyncs() {
	for {
		c.mu.Lock()
		request, h := c.sync.newest, c.holder
		c.mu.Unlock()
		if request.recall {
			_ = h.ReturnReservation(c.ctx) // fails only when the session ends, which frees the blocks too
		}
		if request.endGrants && h.EndGrants() != nil || h.SyncAll(c.ctx) != nil {
			if retry.Sleep(c.ctx, syncRetryPause) != nil {
				return
			}
		} else if c.replySynced(request) {
			return
		}
	}
}

// replySynced replies to a request, and reports whether that request is still the newest.
func (c *SessionClerk) replySynced(request syncRequest) (done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == request.conn {
		c.out.Synced = request.number
		chans.Wake(c.wake)
	}
	c.sync.running = c.sync.newest != request
	return !c.sync.running
}
