package lockserver

import (
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/retry"
)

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
