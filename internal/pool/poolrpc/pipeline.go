package poolrpc

import (
	"context"

	"dfs/internal/base/chans"
	"dfs/internal/pool/slot"
)

// pipelinePlace is a read's place in a pipeline: the sequential reads of a far client from one disk, which follow each
// other on one connection without waiting for replies. With a connection for each, those that begin behind a queue
// would leave TCP's slow start early, and the reader would wait for the slowest while the link is idle.
//
// If a read fails or is cancelled, those before it finish, and each one behind it starts again by itself.
type pipelinePlace struct {
	disk     slot.DiskID
	previous *pipelinePlace // nil for the first one, and after follow

	sent  chan struct{} // closed when the next request may be written to conn
	conn  *conn         // nil if the request was not sent
	ended chan struct{} // closed when the next reply may be read
	ok    bool          // false if the connection is closed instead
}

// enterPipeline makes the call the last one in its disk's pipeline.
func (c *call) enterPipeline(disk slot.DiskID) {
	c.peers.mu.Lock()
	defer c.peers.mu.Unlock()
	c.place = &pipelinePlace{disk: disk, previous: c.peer.lastPlaces[disk],
		sent: make(chan struct{}), ended: make(chan struct{})}
	c.peer.lastPlaces[disk] = c.place
}

// noteSent lets the next request follow. place may be nil.
func (place *pipelinePlace) noteSent(on *conn) {
	if place != nil && !chans.Closed(place.sent) {
		place.conn = on
		close(place.sent)
	}
}

// follow is start for a call behind another. If it reports false, the call has left the pipeline.
func (c *call) follow(ctx context.Context, q request) bool {
	previous := c.place.previous
	c.place.previous = nil
	if c.sendBehind(ctx, previous, q) && isClosedInTime(ctx, previous.ended) && previous.ok {
		c.started.Store(true)
		c.use(ctx, previous.conn)
		if _, err := c.in.Peek(1); err == nil {
			return true
		}
		c.detach()
	}
	c.leavePipeline(false)
	go func() {
		<-previous.ended
		if previous.ok {
			_ = previous.conn.socket.Close()
		}
	}()
	return false
}

func (c *call) sendBehind(ctx context.Context, previous *pipelinePlace, q request) bool {
	if !isClosedInTime(ctx, previous.sent) || previous.conn == nil {
		return false
	}
	c.carrier.Store(previous.conn)
	if _, err := previous.conn.socket.Write(q.encode()); err != nil {
		return false
	}
	c.place.noteSent(previous.conn)
	return true
}

func isClosedInTime(ctx context.Context, event <-chan struct{}) bool {
	select {
	case <-event:
		return true
	case <-ctx.Done():
		return false
	}
}

// leavePipeline ends the call's turn, if it has one. ok says that the whole reply has been read. It reports whether the
// connection now belongs to the next call.
func (c *call) leavePipeline(ok bool) (passedOn bool) {
	place := c.place
	if place == nil {
		return false
	}
	c.place = nil
	c.peers.mu.Lock()
	defer c.peers.mu.Unlock()
	isLast := c.peer.lastPlaces[place.disk] == place
	if isLast {
		delete(c.peer.lastPlaces, place.disk)
		c.peer.pipelined = place.conn
	}
	place.noteSent(nil)
	place.ok = ok
	close(place.ended)
	return ok && !isLast
}
