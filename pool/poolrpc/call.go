package poolrpc

import (
	"cmp"
	"context"
	stderrors "errors"
	"slices"
	"sync/atomic"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/net/link"
)

// call is one request in progress, at its caller.
type call struct {
	*conn
	peers    *peers
	peer     *peer
	place    *pipelinePlace // nil unless it is in a pipeline
	started  atomic.Bool    // it no longer waits for a permit or its turn
	received atomic.Uint64
	detach   func() bool // keeps the end of the call's context from closing the connection

	replyStart atomic.Pointer[replyStart] // nil before the first byte, and on a near link

	// Only progress uses these, apart from a store to carrier.
	carrier     atomic.Pointer[conn]
	transfer    link.Transfer
	movingTicks uint64
}

// call runs ps.exchange, and returns each error as a *CopyError. An error that names no disk is blamed on q's.
func (ps *peers) call(ctx context.Context, p *peer, limit permits, q request, exchange func(*call) error) error {
	if err := ps.exchange(ctx, p, limit, q, exchange); err != nil {
		return blame(q.disk, err)
	}
	return nil
}

// exchange sends q, and runs the given function once the node has begun to reply. It first takes a permit, unless limit
// is nil.
func (ps *peers) exchange(ctx context.Context, p *peer, limit permits, q request, exchange func(*call) error) error {
	c := &call{peers: ps, peer: p, transfer: ps.link.Begin()}
	caller := ctx
	ctx, stop := watch(ctx, ps.patience(q), func() (own, shared uint64) { return c.progress(caller) })
	defer stop()
	defer c.leavePipeline(false)
	var err error
	if limit != nil {
		if err = limit.acquire(ctx); err == nil {
			defer limit.release()
		}
	}
	if err == nil {
		err = c.start(ctx, q)
	}
	if err == nil {
		c.noteReplyStart()
		err = exchange(c)
		c.finish(err)
	}
	if err == nil {
		return nil
	}
	if _, named := stderrors.AsType[*CopyError](err); !named {
		if errors.Is(context.Cause(ctx), errors.KindTimeout) {
			ps.closeIdle(p)
		}
		err = errors.New(errors.KindUnavailable, "node at %s: %v", p.address, cmp.Or(context.Cause(ctx), err))
	}
	return err
}

// use gives the call a connection, which the end of ctx closes.
func (c *call) use(ctx context.Context, carrier *conn) {
	c.conn = carrier
	c.carrier.Store(carrier)
	c.detach = context.AfterFunc(ctx, func() { _ = carrier.socket.Close() })
}

// finish passes the connection on, keeps it or closes it.
func (c *call) finish(err error) {
	c.noteLosses()
	usable := c.detach() && err == nil
	if c.leavePipeline(usable) {
		return
	}
	if !usable || !c.peers.keep(c.peer, c.conn) {
		_ = c.socket.Close()
	}
}

// start sends q and waits for the first byte of a reply. The node may have closed an idle connection, so only the
// failure of a new connection counts.
func (c *call) start(ctx context.Context, q request) error {
	ps := c.peers
	if q.pipelined {
		c.enterPipeline(q.disk)
		if c.place.previous != nil && c.follow(ctx, q) {
			return nil
		}
	}
	c.started.Store(true)
	for began := time.Now(); ctx.Err() == nil; {
		var greeting []byte
		if c.conn = ps.takeFor(c.peer, q.pipelined); c.conn == nil {
			socket, err := ps.dial(ctx, c.peer.address)
			if err != nil {
				return err
			}
			c.conn, greeting = &conn{socket: socket, in: newInput(socket)}, hello()
		}
		c.use(ctx, c.conn)
		rested := c.hasRested()
		_, err := c.socket.Write(slices.Concat(greeting, q.encode()))
		if err == nil {
			c.place.noteSent(c.conn)
			err = c.awaitReply(rested)
		}
		if err == nil {
			delay := time.Since(began)
			ps.noteDelay(delay)
			c.peer.quick.Store(delay < quickReplyMax)
			return nil
		}
		c.detach()
		_ = c.socket.Close()
		c.leavePipeline(false)
		if greeting != nil {
			return err
		}
		if rested && ctx.Err() == nil {
			ps.closeIdle(c.peer)
		}
	}
	return ctx.Err()
}

// awaitReply waits for the first byte. A connection that has rested gets only the time for a heartbeat. That time does
// not count against the node, which may well reply on a new connection.
func (c *call) awaitReply(rested bool) error {
	if rested {
		way := c.peers.way
		c.peer.probes.Add(1)
		defer c.peer.probes.Add(-1)
		// The read reports a closed socket.
		_ = c.socket.SetReadDeadline(time.Now().Add(2*heartbeatEvery + way.RoundTrip() + way.Slack()))
		defer func() { _ = c.socket.SetReadDeadline(time.Time{}) }()
	}
	_, err := c.in.Peek(1)
	return err
}

// progress counts the bytes of replies, and the ticks at which the call has only waited for the link. It reports those
// ticks to the caller's time-outs. A heartbeat is no such progress.
func (c *call) progress(caller context.Context) (own, shared uint64) {
	c.noteLosses()
	waitsForProbe := c.received.Load() == 0 && c.peer.probes.Load() > 0 // its own, or that of a call ahead of it
	if c.waitsForLink() || waitsForProbe {
		c.movingTicks++
		progress.Moved(caller)
	}
	shared = c.peer.received.Load() + c.movingTicks
	if !c.started.Load() {
		return shared, shared
	}
	return c.received.Load() + c.movingTicks, shared
}

func (c *call) waitsForLink() bool {
	if carrier := c.carrier.Load(); carrier != nil {
		return c.transfer.Moving(carrier.socket)
	}
	crowdedOut := c.transfer.Moving(nil)
	if !c.started.Load() { // its slack begins with its permit
		c.transfer = c.peers.link.Begin()
	}
	return crowdedOut
}

// Read reads the reply, and counts it as progress.
func (c *call) Read(p []byte) (int, error) {
	return c.count(c.in.Read(p))
}

func (c *call) readVector(buffers [][]byte) (int, error) { return c.count(c.in.readVector(buffers)) }

func (c *call) count(n int, err error) (int, error) {
	c.received.Add(uint64(n))
	c.peer.received.Add(uint64(n))
	return n, err
}
