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
	"dfs/internal/net/mux"
)

// call is one request in progress, at its caller.
type call struct {
	*conn
	peers    *peers
	peer     *peer
	started  atomic.Bool // it no longer waits for a permit
	received atomic.Uint64
	detach   func() bool // keeps the end of the call's context from closing the connection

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
		if err = exchange(c); !c.detach() || err != nil || !ps.keep(p, c.conn) {
			_ = c.socket.Close()
		}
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

// start sends q and waits for the first byte of a reply. The node may have closed an idle connection, so only the
// failure of a new connection counts.
func (c *call) start(ctx context.Context, q request) error {
	ps := c.peers
	c.started.Store(true)
	for began := time.Now(); ctx.Err() == nil; {
		var hello []byte
		if c.conn = ps.take(c.peer); c.conn == nil {
			socket, err := ps.dial(ctx, c.peer.address)
			if err != nil {
				return err
			}
			c.conn, hello = &conn{socket: socket, in: buffered(socket)}, append([]byte(mux.PoolMagic), version)
		}
		socket := c.socket
		c.carrier.Store(c.conn)
		c.detach = context.AfterFunc(ctx, func() { _ = socket.Close() })
		_, err := socket.Write(slices.Concat(hello, q.encode()))
		if err == nil {
			_, err = c.in.Peek(1)
		}
		if err == nil {
			delay := time.Since(began)
			ps.noteDelay(delay)
			c.peer.quick.Store(delay < quickReplyMax)
			return nil
		}
		c.detach()
		_ = socket.Close()
		if hello != nil {
			return err
		}
	}
	return ctx.Err()
}

// progress counts the bytes of replies, and the ticks at which the call has only waited for the link. It reports those
// ticks to the caller's time-outs. A heartbeat is no such progress.
func (c *call) progress(caller context.Context) (own, shared uint64) {
	if c.waitsForLink() {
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
	n, err := c.in.Read(p)
	c.received.Add(uint64(n))
	c.peer.received.Add(uint64(n))
	return n, err
}
