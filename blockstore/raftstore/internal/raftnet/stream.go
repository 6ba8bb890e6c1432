package raftnet

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/identity"
	"dfs/internal/base/errors"
	"dfs/internal/net/mux"
)

// stream is a raft.StreamLayer over one of the mux's listeners. Each dial names the incarnation that it is meant for.
type stream struct {
	net.Listener
	greet   greeter
	dial    mux.Dialer
	cluster mux.ClusterID
	address raft.ServerAddress

	mu     sync.Mutex
	conns  map[*streamConn]struct{} // open connections, which raft does not close at shutdown
	dials  map[raft.ServerAddress]int
	closed bool
}

// greeter is mux.DialRaft or mux.DialAppend.
type greeter func(ctx context.Context, dial mux.Dialer, addr string, id mux.ClusterID, incarnation uint64) (net.Conn, error)

var _ raft.StreamLayer = (*stream)(nil)

// streamConn is a connection that is closed with its stream.
type streamConn struct {
	net.Conn
	s *stream
}

// Close closes the connection.
func (c *streamConn) Close() error {
	c.s.mu.Lock()
	delete(c.s.conns, c)
	c.s.mu.Unlock()
	return c.Conn.Close()
}

// track registers conn to be closed with the stream.
func (s *stream) track(conn net.Conn) (net.Conn, error) {
	c := &streamConn{conn, s}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		conn.Close()
		return nil, net.ErrClosed
	}
	if s.conns == nil {
		s.conns = make(map[*streamConn]struct{})
	}
	s.conns[c] = struct{}{}
	return c, nil
}

// Accept returns the next connection of a member.
func (s *stream) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return s.track(conn)
}

// Close ends the listener and every connection.
func (s *stream) Close() error {
	s.mu.Lock()
	s.closed = true
	open := s.conns
	s.conns = nil
	s.mu.Unlock()
	for c := range open {
		c.Conn.Close()
	}
	return s.Listener.Close()
}

// Dial connects to a member.
func (s *stream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	s.mu.Lock()
	if s.dials == nil {
		s.dials = make(map[raft.ServerAddress]int)
	}
	s.dials[address]++
	s.mu.Unlock()
	return s.dialWithin(context.Background(), address, timeout)
}

// dialWithin is Dial that also ends with ctx, and is not counted.
func (s *stream) dialWithin(ctx context.Context, address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	if closed {
		return nil, net.ErrClosed
	}
	addr, inc, ok := identity.Split(string(address))
	if !ok {
		return nil, errors.New(errors.KindInvalid, "raft address %q names no incarnation", address)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := s.greet(ctx, s.dial, addr, s.cluster, uint64(inc))
	if err != nil {
		return nil, err
	}
	return s.track(conn)
}

// dialCount returns how often a member has been dialled.
func (s *stream) dialCount(address raft.ServerAddress) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dials[address]
}

// Addr is the address by which members know this node.
func (s *stream) Addr() net.Addr { return raftAddr(s.address) }

type raftAddr string

func (raftAddr) Network() string { return "dfs" }

func (a raftAddr) String() string { return string(a) }

// connsKept is the number of idle connections that raft's transport keeps per member.
const connsKept = heartbeatsMax + 1

// staleWithin bounds the time in which a request fails on a connection that the peer has closed.
const staleWithin = 100 * time.Millisecond

// retryStale repeats an idempotent request while it may have failed on a stale pooled connection. Raft's transport
// keeps its connections to a node that has restarted, and raft waits between half a second and an election timeout
// before it retries. A failure on a newly dialled connection is final.
func (s *stream) retryStale(target raft.ServerAddress, request func() error) error {
	var err error
	for range connsKept + 1 {
		begun, before := time.Now(), s.dialCount(target)
		if err = request(); err == nil || s.dialCount(target) != before || time.Since(begun) > staleWithin {
			return err
		}
	}
	return err
}
