package poolrpc

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/progress"
	"dfs/internal/net/cluster"
	"dfs/internal/net/link"
	"dfs/internal/net/transport"
	"dfs/pool/slot"
)

const (
	// The most requests of one client to one node at a time.
	peerGetsMax  = 16
	peerOtherMax = 4 // pulls and summaries

	delayMax = 2 * time.Second // bounds peers.delay
)

// peers has the connections to other nodes.
type peers struct {
	dial   transport.DialFunc
	link   *link.Link
	way    progress.Link // link, except in tests
	delay  atomic.Int64  // a decaying maximum of the time from a request to its first reply
	losses losses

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
	probes       atomic.Int32              // calls that wait for the first byte on a connection that has rested

	// Guarded by peers.mu:
	idle         []*conn                        // the most recently used is last
	lastPlaces   map[slot.DiskID]*pipelinePlace // of each pipeline
	pipelineEnds map[slot.DiskID]time.Time      // when each disk's last pipeline ended
	pipelined    *conn                          // has carried the pipeline that ended last
	opening      bool                           // the dials of openAhead are in progress
	opensAfter   time.Time                      // openAhead does nothing until then
}

// conn is the caller's end of a pool connection.
type conn struct {
	socket net.Conn
	in     *input
	window receiveWindow
	expiry *time.Timer // runs while the connection is idle
	usedAt time.Time   // on the wall clock, which also counts a sleep of the machine
}

// newPeers takes a dialer that adds its connections to the link.
func newPeers(over *link.Link, dial transport.DialFunc) *peers {
	return &peers{dial: transport.ForDisks(dial), link: over, way: over, byAddress: map[string]*peer{}}
}

func (ps *peers) at(address string) *peer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.byAddress[address]
	if p == nil {
		p = &peer{address: address, sameHost: cluster.SameHost(address), lastPlaces: map[slot.DiskID]*pipelinePlace{},
			pipelineEnds: map[slot.DiskID]time.Time{}, gets: make(permits, peerGetsMax), others: make(permits, peerOtherMax)}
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

func (ps *peers) close() {
	ps.mu.Lock()
	all := ps.byAddress
	ps.byAddress, ps.closed = map[string]*peer{}, true
	ps.mu.Unlock()
	for _, p := range all {
		ps.closeIdle(p)
	}
}
