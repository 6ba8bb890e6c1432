package fstest

import (
	"context"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// SetLease replaces LeaseLeft (nil: always an hour).
func (c *Clerk) SetLease(f func() time.Duration) {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	c.lease = f
}

// LeaseLeft is an hour, or what SetLease says.
func (c *Clerk) LeaseLeft() time.Duration {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	if c.ended {
		return 0
	}
	if c.lease != nil {
		return c.lease()
	}
	return time.Hour
}

// WaitLease polls the lease.
func (c *Clerk) WaitLease(ctx context.Context) error {
	for {
		if c.LeaseLeft() > 0 {
			return nil
		}
		c.t.mu.Lock()
		ended := c.ended
		c.t.mu.Unlock()
		if ended {
			return errors.Of(errors.KindSessionEnded)
		}
		if retry.Sleep(ctx, time.Millisecond) != nil {
			return ctx.Err()
		}
	}
}
