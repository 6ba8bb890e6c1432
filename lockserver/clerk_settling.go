package lockserver

import (
	"context"
	"time"

	"dfs/internal/base/retry"
)

const (
	// settlingPerClaim is about thirty times what a claim takes on idle machines.
	settlingPerClaim = 150 * time.Microsecond
	settlingStep     = time.Second
)

// letSettle suspends the time-outs of a new stream for as long as slow machines may need for its claims. Another stream
// would only repeat that work, and keep the leader from replying to other mounts. The wait ends early if another node
// leads, or if renewals have come and then stopped.
func (c *SessionClerk) letSettle(ctx context.Context, k *connection) {
	c.mu.Lock()
	wait := time.Duration(c.table.countHeld()) * settlingPerClaim
	c.mu.Unlock()
	if wait < settlingStep {
		return
	}
	k.settling.Store(true)
	c.wg.Go(func() {
		defer k.settling.Store(false)
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		for retry.Sleep(ctx, settlingStep) == nil {
			hasStalled := k.renewed.Load() != 0 && k.unrenewed() > c.leaseTTL()/2
			if hasStalled || k.unrenewed() > settlingStep && k.stream.Moved(ctx) {
				return
			}
		}
	})
}
