// Package link reads from a process's sockets whether its transfers move, for the time-outs of package progress.
//
// It asks the kernel only when somebody has waited for a while, so it costs a fast link next to nothing, and an idle
// one nothing. A connection that does not run over TCP never counts as moving. Behind a relay such as ssh -L, it also
// times the nodes' replies (relay.go).
package link

import (
	"context"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/progress"
	"dfs/internal/net/transport"
)

const (
	// pollEvery is the least time between two looks at the sockets.
	pollEvery = 20 * time.Millisecond
	// dataBytesMin between two looks tells data from heartbeats.
	dataBytesMin = 1000
	// packetGap is how long data counts as moving after its last packet. It covers one of TCP's shortest time-outs.
	packetGap = 300 * time.Millisecond
	// slowBytesPerSecond takes a second for the least that the queues hold on a fast link.
	slowBytesPerSecond = 2 << 20
)

// Link is the sockets of one client. The zero value is ready for use, and is safe for concurrent use.
type Link struct {
	stateOf   func(net.Conn) (transport.TCPState, bool) // transport.TCPStateOf, except in tests
	roundTrip atomic.Int64                              // at the last look that found a socket

	mu      sync.Mutex
	sockets map[*net.TCPConn]*socket
	local   []net.Conn // through local sockets, which have no TCPState
	reading reading
}

var _ progress.Link = (*Link)(nil)

// socket is a connection at the last look.
type socket struct {
	transport.TCPState
	moved      time.Time // when data last crossed it
	handedOver time.Time // when the next hop was last found to have taken data
	relay      *relay    // nil unless this is a control connection through one
	// The kernel closes the socket after userTimeout plus grantedSlack; 0 is never.
	userTimeout, grantedSlack time.Duration
}

// reading is all sockets at the last look.
type reading struct {
	at          time.Time
	sent, moved time.Time // when data last left, and when it last left or arrived
	slack       time.Duration
	sendsSlowly bool
	isRelayed   bool
	deliveredBy time.Time // when even the slowest relay has passed on what it has taken
}

// isRecent reports whether a transfer that moved at t may still be alive.
func (r reading) isRecent(t time.Time) bool { return r.at.Sub(t) < packetGap+r.slack }

// Dialer returns dial with its connections added to the link. A nil dial is transport.Dial.
func (l *Link) Dialer(dial transport.DialFunc) transport.DialFunc {
	if dial == nil {
		dial = transport.Dial
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		if err == nil {
			l.add(conn)
		}
		return conn, err
	}
}

func (l *Link) add(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stateOf == nil {
		l.stateOf = transport.TCPStateOf
	}
	if transport.IsOpenLocal(conn) {
		l.local = append(l.local, conn)
		l.noteDistanceLocked()
	}
	state, ok := l.stateOf(conn)
	if !ok {
		return
	}
	if l.sockets == nil {
		l.sockets = map[*net.TCPConn]*socket{}
		l.reading.sendsSlowly = true
	}
	l.pollLocked() // forgets the closed sockets
	l.sockets[tcpOf(conn)] = &socket{TCPState: state}
	l.noteDistanceLocked()
}

// noteDistanceLocked goes by the quickest socket, because one that was opened behind a queue only seems far.
func (l *Link) noteDistanceLocked() {
	if l.local = slices.DeleteFunc(l.local, func(c net.Conn) bool { return !transport.IsOpenLocal(c) }); len(l.local) > 0 {
		l.roundTrip.Store(0)
		return
	}
	least := time.Duration(math.MaxInt64)
	for _, s := range l.sockets {
		least = min(least, s.LeastRoundTrip)
	}
	if len(l.sockets) > 0 {
		l.roundTrip.Store(int64(least))
	}
}

// tcpOf returns nil unless conn runs over TCP.
func tcpOf(conn net.Conn) *net.TCPConn {
	tcp, _ := transport.SocketOf(conn).(*net.TCPConn)
	return tcp
}

// CloseWhenStuck makes the kernel close one of the link's connections when its data stays unacknowledged for d, plus
// the link's slack.
func (l *Link) CloseWhenStuck(conn net.Conn, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.sockets[tcpOf(conn)]; s != nil {
		s.userTimeout = d
	}
	transport.SetUserTimeout(conn, d)
}

// RoundTrip implements progress.Link.
func (l *Link) RoundTrip() time.Duration { return time.Duration(l.roundTrip.Load()) }

// SetRoundTrip is for a simulated network, which has no sockets to ask.
func (l *Link) SetRoundTrip(d time.Duration) { l.roundTrip.Store(int64(d)) }

// Slack implements progress.Link.
func (l *Link) Slack() time.Duration { return l.read().slack }

// Sending implements progress.Link.
func (l *Link) Sending() bool {
	r := l.read()
	return r.isRecent(r.sent)
}

// Busy implements progress.Link.
func (l *Link) Busy() bool {
	r := l.read()
	return r.isRecent(r.moved)
}

// Slow implements progress.Link. A relay hides the rate, so the queues before it always follow the nodes' replies.
func (l *Link) Slow() bool {
	r := l.read()
	return r.sendsSlowly || r.isRelayed
}

func (l *Link) read() reading {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pollLocked()
	return l.reading
}

func (l *Link) pollLocked() {
	r := &l.reading
	if time.Since(r.at) < pollEvery {
		return
	}
	r.at = time.Now()
	r.slack = 0
	var sendRate uint64
	for conn, s := range l.sockets {
		state, open := l.stateOf(conn)
		if !open {
			delete(l.sockets, conn)
			continue
		}
		sendRate += r.note(s, state)
	}
	l.noteDistanceLocked()
	if sendRate > 0 {
		r.sendsSlowly = sendRate < slowBytesPerSecond
	}
	l.readRelaysLocked()
	for conn, s := range l.sockets {
		slack := r.slack.Truncate(time.Second)
		if s.PeerIsFull { // the kernel would count that time too (tcp_probe_timer)
			slack = progress.ExcusedMax
		}
		if s.userTimeout > 0 && s.grantedSlack != slack {
			s.grantedSlack = slack
			transport.SetUserTimeout(conn, s.userTimeout+slack)
		}
	}
}

// note takes in a socket's new state. It returns the socket's rate if it has sent enough to measure one, or else 0.
func (r *reading) note(s *socket, state transport.TCPState) (sendRate uint64) {
	const burstBytes = 32 << 10
	acked := state.Acked - s.Acked
	if acked >= dataBytesMin {
		r.noteHandedOver(s, acked)
	}
	uploads := acked >= dataBytesMin && state.Backlog
	if uploads {
		s.moved = later(s.moved, r.at.Add(-state.SinceAcked))
		r.sent = later(r.sent, s.moved)
	}
	if state.Received-s.Received >= dataBytesMin {
		s.moved = later(s.moved, r.at.Add(-state.SinceReceived))
	}
	s.TCPState = state
	r.moved = later(r.moved, s.moved)
	if isCurrent := state.SinceAcked < transport.SlackMax; isCurrent {
		r.slack = max(r.slack, state.Slack())
	}
	if uploads || acked >= burstBytes {
		return state.SendBytesPerSecond
	}
	return 0
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
