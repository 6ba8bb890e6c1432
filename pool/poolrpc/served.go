package poolrpc

import (
	"context"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/net/linger"
	"dfs/internal/net/link"
	"dfs/internal/net/transport"
	"dfs/pool/slot"
)

// The states of a served connection.
const (
	connNew = iota
	connBusy
	connIdle
	connEvicted
)

// served is the node's end of a pool connection.
type served struct {
	server  *Server
	socket  net.Conn
	in      *input
	writing permits
	owed    atomic.Int32 // replies that the caller still expects; no heartbeat may follow the last one
	failed  atomic.Bool  // the last frame has been sent; changes under writing
	cancel  func()       // closes the socket, and ends the heartbeats
	leave   func()       // frees the connection's place in the server; further calls do nothing

	sending, receiving link.Watchdog // of a reply, and of a slot
	stopHeartbeats     func()        // belongs to serve

	onward       *pipes        // to the next copies
	unanswered   permits       // one for each Put
	answered     chan struct{} // closed when all received Puts have their replies; belongs to serve
	limitsWindow bool          // of the current Put; belongs to serve, like window
	window       receiveWindow
	readWatch    readWatch

	mu        sync.Mutex
	requests  int          // in progress
	state     atomic.Int32 // changes under mu, except by an eviction
	idleSince atomic.Int64 // in Unix nanoseconds
}

func newServed(s *Server, socket net.Conn) *served {
	c := &served{server: s, socket: socket, in: newInput(socket), writing: make(permits, 1),
		unanswered: make(permits, unansweredMax), answered: make(chan struct{})}
	close(c.answered)
	c.sending = link.Watchdog{Conn: socket, Direction: link.Outbound, Patience: stallMax,
		Expire: func() { _ = socket.SetWriteDeadline(time.Now()) }}
	c.receiving = link.Watchdog{Conn: socket, Direction: link.Inbound, Patience: stallMax,
		Expire: func() { _ = socket.SetReadDeadline(time.Now()) }}
	return c
}

func (c *served) serve() {
	ctx, cancel := context.WithCancel(c.server.ctx)
	context.AfterFunc(ctx, func() { _ = c.socket.Close() })
	defer cancel()
	c.cancel = cancel
	c.onward = newPipes(ctx, c.server.peers)
	_ = c.socket.SetReadDeadline(time.Now().Add(stallMax)) // here and below, the read reports a closed socket
	if v, err := c.in.ReadByte(); err != nil {
		return
	} else if v != version {
		c.fail(0, errors.New(errors.KindTooNew, "the node does not know version %d of pool connections: upgrade it", v))
		c.awaitClose()
		return
	}
	c.startHeartbeats(ctx)
	waiter := linger.On(c.socket)
	for !c.failed.Load() {
		if c.awaitRequest(ctx) != nil {
			return
		}
		waiter.Arrived()
		f, err := readFrame(c.in, bodyBytesMax)
		if err != nil || !c.begin() {
			return
		}
		q, err := f.request()
		if err == nil {
			err = c.handle(ctx, q)
		}
		if err != nil {
			<-c.answered
			c.fail(q.disk, err)
		} else if q.isSmallRead() && c.in.Buffered() == 0 {
			waiter.Wait(linger.ForShard)
		}
	}
	c.awaitClose()
}

// awaitRequest waits for input. A connection that has been idle for stallMax stops its timers, so that it costs no
// processor time while a far caller keeps it.
func (c *served) awaitRequest(ctx context.Context) error {
	_, err := c.in.Peek(1)
	if !os.IsTimeout(err) || c.state.Load() != connIdle {
		return err
	}
	c.stopHeartbeats()
	c.readWatch.stop()
	_ = c.socket.SetReadDeadline(time.Now().Add(keptIdleMax))
	if _, err := c.in.Peek(1); err != nil {
		return err
	}
	c.startHeartbeats(ctx)
	return c.socket.SetReadDeadline(time.Now().Add(stallMax))
}

// begin counts a request. It reports false if the connection has been evicted.
func (c *served) begin() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	return c.state.Swap(connBusy) != connEvicted
}

// end follows each request that has succeeded.
func (c *served) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests--
	if c.requests == 0 {
		c.idleSince.Store(time.Now().UnixNano())
		c.state.Store(connIdle)
		_ = c.socket.SetReadDeadline(time.Now().Add(stallMax))
	}
}

func (c *served) handle(ctx context.Context, q request) (err error) {
	if q.typ == framePut || q.typ == frameStripe {
		return c.put(ctx, q)
	}
	<-c.answered
	switch q.typ {
	case frameGet, frameGetRows:
		err = c.get(ctx, q)
	case frameSummary:
		err = c.summary(ctx, q)
	default:
		c.damaged(q)
	}
	if err == nil {
		c.end()
	}
	return err
}

func (c *served) damaged(q request) {
	for _, w := range q.wants {
		c.server.disks.Damaged(q.disk, q.part(), w.slot)
	}
}

func (c *served) startHeartbeats(ctx context.Context) {
	ctx, c.stopHeartbeats = context.WithCancel(ctx)
	c.server.serving.Go(func() { c.sendHeartbeats(ctx) })
}

func (c *served) sendHeartbeats(ctx context.Context) {
	ticks := time.Tick(heartbeatEvery)
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
			if c.heartbeat() != nil {
				c.cancel() // the caller has gone, so its request ends
				return
			}
		}
	}
}

func (c *served) heartbeat() error {
	c.writing <- struct{}{}
	defer c.writing.release()
	if c.owed.Load() <= 0 || c.failed.Load() {
		return nil
	}
	return c.write(transport.WriteBuffers, net.Buffers{frame{typ: frameHeartbeat}.encode()})
}

// writeFunc is transport.WriteBuffers or transport.Lend.
type writeFunc func(net.Conn, net.Buffers) (int64, error)

func (c *served) reply(buffers ...[]byte) error { return c.replyBy(transport.WriteBuffers, 1, buffers) }

func (c *served) replyBy(write writeFunc, replies int, buffers net.Buffers) error {
	c.writing <- struct{}{}
	defer c.writing.release()
	if c.failed.Load() {
		return net.ErrClosed
	}
	c.owed.Add(-int32(replies))
	return c.write(write, buffers)
}

func (c *served) write(write writeFunc, buffers net.Buffers) error {
	c.sending.Arm()
	defer c.sending.Disarm()
	_, err := write(c.socket, buffers)
	if err != nil {
		_ = c.socket.Close() // nothing may follow a partial write
	}
	return err
}

// fail sends the connection's last frame, unless an earlier request has failed.
func (c *served) fail(disk slot.DiskID, err error) {
	c.writing <- struct{}{}
	defer c.writing.release()
	if c.failed.Swap(true) || c.server.ctx.Err() != nil {
		return
	}
	_ = c.write(transport.WriteBuffers, net.Buffers{blame(disk, err).encode()}) // a failed write closes the socket
	_ = c.socket.SetReadDeadline(time.Now().Add(patienceMax))
}

// awaitClose lets the caller close first. A socket that is closed with unread input is reset, which could destroy the
// last frame.
func (c *served) awaitClose() {
	_ = c.socket.SetReadDeadline(time.Now().Add(patienceMax))
	_, _ = io.Copy(io.Discard, c.in)
}

func (c *served) summary(ctx context.Context, q request) error {
	c.owed.Store(1)
	if err := c.server.others.acquire(ctx); err != nil {
		return err
	}
	defer c.server.others.release()
	var list []slot.Info
	err := c.server.onDisk(ctx, diskWork{disk: q.disk}, stallMax, func(ctx context.Context) (err error) {
		list, err = c.server.disks.Summary(ctx, q.disk, q.part())
		return err
	})
	if err != nil {
		return err
	}
	return c.reply(encodeList(list))
}
