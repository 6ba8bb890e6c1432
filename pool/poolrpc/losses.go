package poolrpc

import (
	"sync/atomic"
	"time"

	"dfs/internal/base/progress"
	"dfs/internal/net/transport"
)

const (
	// A link is lossy if it loses 1 packet in lostShare. The receiver then gets about 1 in outOfOrderShare out of order.
	lostShare, outOfOrderShare = 300, 16
	// judgedPacketsMin is how many packets a connection must have carried to tell. An upload's first loss counts at
	// once, because its whole queue is about to choose connections.
	judgedPacketsMin = 200
	// If 1 packet in lostShare is lost, TCP carries about 22 packets in a round trip. A reply counts as slow below twice
	// that. It is judged only after judgedTripsMin round trips, because TCP also takes a few to recover from a full queue.
	slowTripPackets, judgedTripsMin = 44, 4
)

// losses says in which directions a far link is lossy. TCP then limits the rate of each connection, so that a stream
// does better on several. It is safe for concurrent use.
type losses struct{ up, down atomic.Bool }

// replyStart is the time of a reply's first byte, and how many packets its connection had received by then.
type replyStart struct {
	at      time.Time
	packets uint32
}

// arrival is how much of a reply has arrived, in order or not, and in how many round trips.
type arrival struct{ packets, trips float64 }

func (a arrival) isSlow() bool {
	return a.trips >= judgedTripsMin && a.packets < a.trips*slowTripPackets
}

// note judges a connection. Packets also arrive out of order when a fast stream overflows a short queue, where more
// connections would only lose more. So a download counts as lossy only if its reply is slow too.
func (l *losses) note(s transport.TCPState, reply arrival) {
	switch {
	case max(s.PacketsSent, s.PacketsReceived) < judgedPacketsMin && s.PacketsResent == 0:
	case s.Acked > s.Received:
		l.up.Store(s.PacketsResent > s.PacketsSent/lostShare)
	case s.PacketsOutOfOrder <= s.PacketsReceived/outOfOrderShare:
		l.down.Store(false)
	case reply.isSlow():
		l.down.Store(true)
	}
}

// noteReplyStart runs when the first byte has arrived.
func (c *call) noteReplyStart() {
	if progress.IsFar(c.peers.way) {
		state, _ := transport.TCPStateOf(c.socket) // a closed socket will tell nothing later either
		c.replyStart.Store(&replyStart{at: time.Now(), packets: state.PacketsReceived})
	}
}

// noteLosses runs at each tick of a call, and at its end.
func (c *call) noteLosses() {
	if carrier := c.carrier.Load(); carrier != nil && progress.IsFar(c.peers.way) {
		state, _ := transport.TCPStateOf(carrier.socket) // the zero state tells nothing
		c.peers.losses.note(state, c.arrival(state))
	}
}

func (c *call) arrival(now transport.TCPState) arrival {
	start := c.replyStart.Load()
	if start == nil {
		return arrival{}
	}
	trips := time.Since(start.at).Seconds() / c.peers.way.RoundTrip().Seconds()
	return arrival{packets: float64(now.PacketsReceived - start.packets), trips: trips}
}
