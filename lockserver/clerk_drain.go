package lockserver

import "context"

// This file is the clerk's side of draining closes. table_drain.go has the protocol.

// drainLocked answers the leader's question in the background. Its number is valid only on its connection.
func (c *SessionClerk) drainLocked(k *connection, question FileReply) {
	h := c.holder
	c.wg.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, drainWait)
		defer cancel()
		h.DrainCloses(ctx, question.Drain)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.conn == k {
			c.sendFileLocked(FileRequest{Ref: question.Ref, Op: fileDrained})
		}
	})
}
