package fileconn

import (
	"context"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// waitRanOut begins an outage, which lasts until a node accepts the client again. A node does that only while it is
// in touch with a majority. The search goes on in the background, since calls that fail at once do not search.
func (c *Conn) waitRanOut() {
	if !c.outage.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer c.outage.Store(false)
		for {
			if _, err := c.Get(context.Background()); !errors.Is(err, errors.KindUnavailable) {
				return // attached, or closed
			}
			_ = retry.Sleep(context.Background(), retryPause) // that context never ends
		}
	}()
}

// Query is Call that fails at once during an outage (KindUnavailable). It is for the lookups and stats of a mount:
// a program makes several in a row, and each would wait in full.
func (c *Conn) Query(ctx context.Context, what string, f func(ctx context.Context, a *Attachment) error) error {
	if c.outage.Load() && !c.Attached() {
		return errors.New(errors.KindUnavailable, "%s: no node has answered for more than %v: check that a majority of the nodes runs (dfs status)", what, c.wait)
	}
	return c.Call(ctx, what, f)
}

// Attached reports whether a node is in use.
func (c *Conn) Attached() bool {
	a, _ := c.Live() // a closed connection has none
	return a != nil
}
