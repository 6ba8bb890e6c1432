package poolrpc

import (
	"math"
	"testing"
	"time"

	"dfs/internal/net/transport"
)

var slowReply = arrival{packets: 200, trips: 10}

func TestOverflowOfAQueueIsNoLossyLink(t *testing.T) {
	var l losses
	for _, step := range []struct {
		name       string
		outOfOrder uint32
		reply      arrival
		isLossy    bool
	}{
		{name: "a slow disk", reply: slowReply},
		{name: "no reply yet", outOfOrder: 400},
		{name: "a reply that waits for a lost packet", outOfOrder: 400, reply: arrival{packets: 20, trips: 2}},
		{name: "a reply after an overflow", outOfOrder: 400, reply: arrival{packets: 360, trips: 6}},
		{name: "a slow reply", outOfOrder: 400, reply: slowReply, isLossy: true},
		{name: "a small reply", outOfOrder: 400, reply: arrival{packets: 3, trips: 0.001}, isLossy: true},
		{name: "a lucky reply", outOfOrder: 400, reply: arrival{packets: 360, trips: 3}, isLossy: true},
		{name: "a connection without losses", reply: slowReply},
	} {
		l.note(transport.TCPState{PacketsReceived: 1000, PacketsOutOfOrder: step.outOfOrder}, step.reply)
		if got := l.down.Load(); got != step.isLossy {
			t.Errorf("after %s: lossy is %v", step.name, got)
		}
	}
}

func TestArrivalCountsFromTheFirstByte(t *testing.T) {
	fromAfar(t, func(t *testing.T, c *farClient) {
		roundTrip := c.peers.way.RoundTrip()
		node := c.nodes[0]
		node.delay("Summary", 5*roundTrip, nil)
		q := request{typ: frameSummary, disk: node.Disk, segment: testSegment, patience: patienceMax}
		must(t, c.peers.call(t.Context(), c.peers.at(node.Address), nil, q, func(call *call) error {
			time.Sleep(3 * roundTrip)
			got := call.arrival(transport.TCPState{PacketsReceived: 7})
			if got.packets != 7 || math.Round(got.trips) != 3 {
				t.Errorf("got %+v", got)
			}
			return nil
		}))
	})
}
