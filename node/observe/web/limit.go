package web

import (
	"net"
	"net/http"
	"sync"
	"time"

	"dfs/internal/net/transport"
)

// idleMin is the time that a connection has for its request before a new connection may replace it.
const idleMin = 100 * time.Millisecond

// limitListener keeps at most ConnsMax connections. To make room, it closes the one that has been idle longest.
// A connection is idle except from the end of a request's headers to the end of the reply.
type limitListener struct {
	net.Listener

	mu        sync.Mutex
	idleSince map[*limitedConn]time.Time // zero: a request is being served
	closed    bool
}

// limitConns wraps the listener of server, and sets server.ConnState.
func limitConns(server *http.Server, inner net.Listener) net.Listener {
	l := &limitListener{Listener: inner, idleSince: map[*limitedConn]time.Time{}}
	server.ConnState = l.track
	return l
}

func (l *limitListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	conn := &limitedConn{Conn: raw, listener: l}
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.closed && len(l.idleSince) >= ConnsMax && !l.evict() {
		l.mu.Unlock()
		time.Sleep(idleMin / 10)
		l.mu.Lock()
	}
	if l.closed {
		_ = raw.Close()
		return nil, net.ErrClosed
	}
	l.idleSince[conn] = time.Now()
	return conn, nil
}

// evict reports whether it has closed a connection. The caller holds mu.
func (l *limitListener) evict() bool {
	var oldest *limitedConn
	before := time.Now().Add(-idleMin)
	for conn, since := range l.idleSince {
		if !since.IsZero() && since.Before(before) {
			oldest, before = conn, since
		}
	}
	if oldest == nil {
		return false
	}
	delete(l.idleSince, oldest)
	_ = oldest.Conn.Close()
	return true
}

func (l *limitListener) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	return l.Listener.Close()
}

func (l *limitListener) track(conn net.Conn, state http.ConnState) {
	limited, _ := transport.SocketOf(conn).(*limitedConn)
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, open := l.idleSince[limited]; open && state == http.StateActive {
		l.idleSince[limited] = time.Time{}
	} else if open && state == http.StateIdle {
		l.idleSince[limited] = time.Now()
	}
}

type limitedConn struct {
	net.Conn
	listener *limitListener
}

func (c *limitedConn) Close() error {
	c.listener.mu.Lock()
	delete(c.listener.idleSince, c)
	c.listener.mu.Unlock()
	return c.Conn.Close()
}
