package cluster

import (
	"context"
	"time"

	"dfs/internal/base/retry"
)

// unreachableWait is the pause of whatever cannot succeed before a control connection's dial does. That dial ends it.
const unreachableWait = 5 * time.Second

// pauseSearch waits between two rounds. While no node is reachable, a round would only cost processor time.
func (c *Cluster) pauseSearch(ctx context.Context, backoff *retry.Backoff) error {
	if back, isCutOff := c.cutOff(); isCutOff {
		select {
		case <-back:
		case <-time.After(unreachableWait):
		case <-c.ctx.Done():
		case <-ctx.Done():
		}
		backoff.Reset()
	}
	return backoff.Wait(ctx)
}

// IsCutOff reports whether the last dials have found no way to any node.
func (c *Cluster) IsCutOff() bool {
	_, isCutOff := c.cutOff()
	return isCutOff
}

// cutOff is IsCutOff with a channel that is closed when a node is reachable again.
func (c *Cluster) cutOff() (back <-chan struct{}, isCutOff bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		if isAsked := n.static || c.usableLocked(n); isAsked && !n.conn.controlDials.isUnreachable() {
			return nil, false
		}
	}
	return c.linkBack, true
}

// noteReachable follows the dial that reaches a node again. The way to the others is then probably back too.
func (c *Cluster) noteReachable() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		if n.conn.controlDials.isUnreachable() {
			n.conn.controlDials.wake()
		}
	}
	close(c.linkBack)
	c.linkBack = make(chan struct{})
}
