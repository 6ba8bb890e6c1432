package transport

import (
	"context"
	"net"
	"sync"
	"time"
)

// furtherCloseWait bounds the closing of further listeners. A stranger on a local socket can block that.
const furtherCloseWait = 2 * time.Second

// BeginCheck is called for each new connection and must not block. Calls may be concurrent. Its check runs on a
// goroutine of its own, and returns the connection to yield, or nil. ctx ends when the listener is closed.
type BeginCheck func(ctx context.Context, raw net.Conn) (check func() net.Conn)

// Screen returns a listener that yields connections once they pass a check, so that a slow peer delays no other.
// It also accepts from the further listeners. Closing it closes them all, and the connections that it has not yielded.
func Screen(inner net.Listener, begin BeginCheck, further ...net.Listener) net.Listener {
	l := &screen{Listener: inner, further: further, begin: begin, results: make(chan accepted)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

type screen struct {
	net.Listener
	further []net.Listener
	begin   BeginCheck
	start   sync.Once // nothing is accepted before the first Accept
	results chan accepted
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	wg      sync.WaitGroup
}

type accepted struct {
	conn net.Conn
	err  error
}

func (l *screen) Accept() (net.Conn, error) {
	l.start.Do(func() {
		for _, from := range append([]net.Listener{l.Listener}, l.further...) {
			l.wg.Go(func() { l.acceptAll(from) })
		}
	})
	select {
	case r := <-l.results:
		return r.conn, r.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *screen) Close() error {
	l.start.Do(func() {})
	l.cancel()
	err := l.Listener.Close()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for _, each := range l.further {
			_ = each.Close() // it has nothing to flush
		}
		l.wg.Wait()
	}()
	var limit <-chan time.Time
	if len(l.further) > 0 {
		limit = time.After(furtherCloseWait)
	}
	select {
	case <-ended:
	case <-limit:
	}
	return err
}

// acceptAll passes errors on to Accept, whose caller decides how long to pause.
func (l *screen) acceptAll(from net.Listener) {
	for l.ctx.Err() == nil {
		raw, err := from.Accept()
		if err != nil {
			l.yield(accepted{err: err})
			continue
		}
		check := l.begin(l.ctx, raw)
		l.wg.Go(func() {
			stop := context.AfterFunc(l.ctx, func() { raw.Close() })
			conn := check()
			stop()
			if conn == nil {
				raw.Close()
			} else if !l.yield(accepted{conn: conn}) {
				_ = conn.Close()
			}
		})
	}
}

func (l *screen) yield(r accepted) bool {
	select {
	case l.results <- r:
		return true
	case <-l.ctx.Done():
		return false
	}
}
