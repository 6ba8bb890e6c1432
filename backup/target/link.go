package target

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/retry"
)

const (
	dialWait = 30 * time.Second
	// burst is the idle time for which a limited link may catch up.
	burst = 100 * time.Millisecond
)

// link limits the rate of all transfers to one target, and ends connections that stall.
type link struct {
	bytesPerSecond int64
	patience       time.Duration

	mu   sync.Mutex
	next time.Time // when the bytes so far are paid for
}

// step returns how many bytes to transfer at a time.
func (l *link) step() int {
	const stepMax = 256 << 10
	if l.bytesPerSecond == 0 {
		return stepMax
	}
	return int(min(l.bytesPerSecond/16+1, stepMax))
}

// pay waits for as long as n bytes take.
func (l *link) pay(ctx context.Context, n int) error {
	if l.bytesPerSecond == 0 {
		return ctx.Err()
	}
	l.mu.Lock()
	if earliest := time.Now().Add(-burst); l.next.Before(earliest) {
		l.next = earliest
	}
	l.next = l.next.Add(time.Duration(n) * time.Second / time.Duration(l.bytesPerSecond))
	wait := time.Until(l.next)
	l.mu.Unlock()
	return retry.Sleep(ctx, wait)
}

func (l *link) write(ctx context.Context, w io.Writer, data []byte) (done int, err error) {
	for piece := range slices.Chunk(data, l.step()) {
		if err := l.pay(ctx, len(piece)); err != nil {
			return done, err
		}
		n, err := w.Write(piece)
		if done += n; err != nil {
			return done, err
		}
	}
	return done, nil
}

func (l *link) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := (&net.Dialer{Timeout: dialWait}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return limitedConn{watchedConn{c, l.patience}, l}, nil
}

// watchedConn fails once nothing has moved in either direction for a while.
type watchedConn struct {
	net.Conn
	patience time.Duration
}

func (c watchedConn) Read(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.patience)) // Read reports a closed connection
	return c.Conn.Read(b)
}

func (c watchedConn) Write(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.patience)) // Write reports a closed connection
	return c.Conn.Write(b)
}

// limitedConn keeps to the link's rate. Its waits are short, so they need no context.
type limitedConn struct {
	net.Conn
	link *link
}

func (c limitedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), c.link.step())])
	_ = c.link.pay(context.Background(), n) // fails only with its context
	return n, err
}

func (c limitedConn) Write(b []byte) (int, error) {
	return c.link.write(context.Background(), c.Conn, b)
}
