package poolrpc

import (
	"sync/atomic"

	"dfs/internal/base/progress"
	"dfs/internal/net/transport"
)

const (
	// A link is lossy if it loses 1 packet in lostShare. The receiver then gets about 1 in outOfOrderShare out of order.
	lostShare, outOfOrderShare = 300, 16
	// judgedPacketsMin is how many packets a connection must have carried to tell. An upload's first loss counts at
	// once, because its whole queue is about to choose connections.
	judgedPacketsMin = 200
)

// losses says in which directions a far link is lossy. TCP then limits the rate of each connection, so that a stream
// does better on several. It is safe for concurrent use.
type losses struct{ up, down atomic.Bool }

func (l *losses) note(s transport.TCPState) {
	switch {
	case max(s.PacketsSent, s.PacketsReceived) < judgedPacketsMin && s.PacketsResent == 0:
	case s.Acked > s.Received:
		l.up.Store(s.PacketsResent > s.PacketsSent/lostShare)
	default:
		l.down.Store(s.PacketsOutOfOrder > s.PacketsReceived/outOfOrderShare)
	}
}

// noteLosses runs at each tick of a call, and at its end.
func (c *call) noteLosses() {
	if carrier := c.carrier.Load(); carrier != nil && progress.IsFar(c.peers.way) {
		state, _ := transport.TCPStateOf(carrier.socket) // the zero state tells nothing
		c.peers.losses.note(state)
	}
}
