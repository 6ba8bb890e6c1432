package poolrpc

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/progress"
	"dfs/pool"
	"dfs/pool/slot"
)

// pipelineRecentFor is TCP's shortest time-out. After that much rest, a connection's window begins to shrink.
const pipelineRecentFor = 200 * time.Millisecond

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

// pipelines reports whether a read of this pattern belongs into a pipeline.
func (ps *peers) pipelines(pattern pool.Pattern) bool {
	return progress.IsFar(ps.way) && pattern == pool.Sequential && !ps.losses.down.Load()
}

// preferPipelined returns a layout whose trusted sources are only the disks with a recent pipeline, if those suffice.
// Parity lies on another disk in each segment, so a stream then decodes some segments. That is faster than a new
// pipeline: it would begin behind the queue of the others, leave slow start early, and hold up the reader for a second.
func (ps *peers) preferPipelined(l layout) layout {
	var recent, others []source
	for _, s := range l.sources[:l.trusted] {
		if ps.hasRecentPipeline(s) {
			recent = append(recent, s)
		} else {
			others = append(others, s)
		}
	}
	if len(recent) < l.width {
		return l
	}
	return layout{width: l.width, sources: slices.Concat(recent, others, l.sources[l.trusted:]), trusted: len(recent)}
}

func (ps *peers) hasRecentPipeline(s source) bool {
	p := ps.at(s.Address)
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return p.lastPlaces[s.Disk] != nil || time.Since(p.pipelineEnds[s.Disk]) < pipelineRecentFor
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
		c.peer.pipelineEnds[place.disk] = time.Now()
	}
	place.noteSent(nil)
	place.ok = ok
	close(place.ended)
	return ok && !isLast
}
