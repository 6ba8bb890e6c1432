package lockserver

import "time"

// opening is the message that follows the hello of a new session at once: its claims, which are empty, and its first
// keep-alive. The leader reads it after the welcome, so the first lease takes one round trip instead of three.
type opening struct {
	keepAlive uint64
	sentAt    time.Duration // by ClerkOptions.Clock
	sent      chan error
}

// sendOpening does not wait, because a stream without buffers takes no message until the welcome has been received.
func (c *SessionClerk) sendOpening(stream ClientStream) *opening {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lease.seq++
	o := &opening{keepAlive: c.lease.seq, sentAt: c.o.Clock(), sent: make(chan error, 1)}
	c.wg.Go(func() { o.sent <- stream.Send(&ClientMsg{Claims: &Claims{Done: true}, KeepAlive: o.keepAlive}) })
	return o
}

// finishOpening follows the welcome. A lease counts from the sending of its keep-alive, so after a slow welcome it
// could expire as soon as it is granted. The session then waits for the next keep-alive.
func (c *SessionClerk) finishOpening(o *opening) error {
	c.mu.Lock()
	if c.o.Clock()-o.sentAt < c.ttl/3 {
		c.lease.sent[o.keepAlive] = o.sentAt
	}
	c.mu.Unlock()
	return <-o.sent
}
