package transport

import (
	"context"
	"net"
	"os"
	"time"
)

// Queue is a listener for connections that another listener has accepted.
type Queue struct {
	addr   net.Addr
	conns  chan net.Conn
	ctx    context.Context
	cancel context.CancelFunc
}

var _ net.Listener = (*Queue)(nil)

// NewQueue returns a Queue for the listener at addr.
func NewQueue(addr net.Addr) *Queue {
	ctx, cancel := context.WithCancel(context.Background())
	return &Queue{addr: addr, conns: make(chan net.Conn), ctx: ctx, cancel: cancel}
}

// Push waits until Accept takes conn. It closes conn if the queue closes first (net.ErrClosed), or if timeout
// fires (os.ErrDeadlineExceeded). timeout may be nil.
func (q *Queue) Push(conn net.Conn, timeout <-chan time.Time) (err error) {
	select {
	case q.conns <- conn:
		return nil
	case <-q.ctx.Done():
		err = net.ErrClosed
	case <-timeout:
		err = os.ErrDeadlineExceeded
	}
	_ = conn.Close()
	return err
}

// Accept returns the next pushed connection.
func (q *Queue) Accept() (net.Conn, error) {
	select {
	case conn := <-q.conns:
		return conn, nil
	case <-q.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close leaves the other listener open.
func (q *Queue) Close() error {
	q.cancel()
	return nil
}

// Context ends with Close.
func (q *Queue) Context() context.Context { return q.ctx }

// Addr returns the other listener's address.
func (q *Queue) Addr() net.Addr { return q.addr }
