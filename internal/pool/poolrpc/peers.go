package poolrpc

import (
	"bufio"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/net/cluster"
	"dfs/internal/net/link"
	"dfs/internal/net/transport"
)

const (
	// The most requests of one client to one node at a time.
	peerGetsMax  = 16
	peerOtherMax = 4 // pulls and summaries

	idleMax  = 10 * time.Second // how long an unused connection is kept
	delayMax = 2 * time.Second  // bounds peers.delay
)

// peers has the connections to other nodes.
type peers struct {
	dial  transport.DialFunc
	link  *link.Link
	delay atomic.Int64 // a decaying maximum of the time from a request to its first reply

	mu        sync.Mutex
	byAddress map[string]*peer
	closed    bool
}

// peer is a node at one address.
type peer struct {
	address      string
	sameHost     bool
	gets, others permits
	nearAt       atomic.Pointer[time.Time] // when a connection last had a round trip of at most nearRoundTrip
	quick        atomic.Bool               // the last reply began within quickReplyMax
	received     atomic.Uint64             // bytes on all connections
	outstanding  atomic.Int64              // blocks of the reads in progress
	idle         []*conn                   // guarded by peers.mu; the most recently used is last
}

// conn is the caller's end of a pool connection.
type conn struct {
	socket net.Conn
	in     *bufio.Reader
	window receiveWindow
	expiry *time.Timer // runs while the connection is idle
}

// buffered saves a plain connection a system call for each block. TLS has a buffer of its own.
func buffered(socket net.Conn) *bufio.Reader {
	if _, secure := transport.PeerOf(socket); secure {
		return bufio.NewReaderSize(transport.Reader(socket), 512)
	}
	return bufio.NewReaderSize(transport.Reader(socket), 32<<10)
}

// newPeers takes a dialer that adds its connections to the link.
func newPeers(over *link.Link, dial transport.DialFunc) *peers {
	return &peers{dial: transport.ForDisks(dial), link: over, byAddress: map[string]*peer{}}
}

func (ps *peers) at(address string) *peer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.byAddress[address]
	if p == nil {
		p = &peer{address: address, sameHost: cluster.SameHost(address),
			gets: make(permits, peerGetsMax), others: make(permits, peerOtherMax)}
		ps.byAddress[address] = p
	}
	return p
}

func (ps *peers) noteDelay(sample time.Duration) {
	ps.delay.Store(max(int64(min(sample, delayMax)), ps.delay.Load()/8*7))
}

// patience returns the request's patience plus twice the links' current delay.
func (ps *peers) patience(q request) patienceFunc {
	return func() time.Duration { return q.patience + 2*time.Duration(ps.delay.Load()) }
}

// take returns an idle connection, or nil.
func (ps *peers) take(p *peer) *conn {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	last := len(p.idle) - 1
	if last < 0 {
		return nil
	}
	c := p.idle[last]
	p.idle = slices.Delete(p.idle, last, last+1)
	c.expiry.Stop()
	return c
}

// keep makes a connection idle. It reports false after close.
func (ps *peers) keep(p *peer, c *conn) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.closed {
		return false
	}
	p.idle = append(p.idle, c)
	c.expiry = time.AfterFunc(idleMax, func() {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		if i := slices.Index(p.idle, c); i >= 0 {
			p.idle = slices.Delete(p.idle, i, i+1)
			_ = c.socket.Close()
		}
	})
	return true
}

// closeIdle is for a node that has lost one connection. The others would probably fail too, each after a wait.
func (ps *peers) closeIdle(p *peer) {
	for c := ps.take(p); c != nil; c = ps.take(p) {
		_ = c.socket.Close()
	}
}

func (ps *peers) close() {
	ps.mu.Lock()
	all := ps.byAddress
	ps.byAddress, ps.closed = map[string]*peer{}, true
	ps.mu.Unlock()
	for _, p := range all {
		ps.closeIdle(p)
	}
}
