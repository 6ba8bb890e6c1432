package link

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/progress"
	"dfs/internal/net/transport"
	"dfs/tests/support/expect"
)

// kernel has the state of each open socket.
type kernel map[net.Conn]*transport.TCPState

func (k kernel) stateOf(conn net.Conn) (transport.TCPState, bool) {
	if state := k[conn]; state != nil {
		return *state, true
	}
	return transport.TCPState{}, false
}

func newLink() (l *Link, k kernel, own, other net.Conn) {
	own, other = new(net.TCPConn), new(net.TCPConn)
	k = kernel{own: {}, other: {}}
	l = &Link{stateOf: k.stateOf}
	l.add(own)
	l.add(other)
	return l, k, own, other
}

func TestWhatCountsAsMoving(t *testing.T) {
	const watched, queued = 20 * time.Second, 290 * time.Millisecond // a slack of 3 s
	for name, c := range map[string]struct {
		ownBytes, otherBytes uint64 // that arrive in each tick
		roundTrip, want      time.Duration
	}{
		"one packet after another":      {ownBytes: 1448, want: watched},
		"heartbeats":                    {ownBytes: 31, roundTrip: queued},
		"others on a local network":     {otherBytes: 1 << 20, roundTrip: time.Millisecond},
		"crowded out":                   {otherBytes: 1448, roundTrip: queued, want: 3 * time.Second},
		"passed on a shared connection": {ownBytes: aheadBytesMax / 10, want: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, k, own, other := newLink()
			k[other].RoundTrip = c.roundTrip
			transfer := l.Begin()
			var moved time.Duration
			for range watched / progress.Tick {
				time.Sleep(progress.Tick)
				k[own].Received += c.ownBytes
				k[other].Received += c.otherBytes
				if transfer.Moving(own) {
					moved += progress.Tick
				}
			}
			if (moved - c.want).Abs() > progress.Tick {
				t.Errorf("%s: the transfer has moved for %v, want %v", name, moved, c.want)
			}
		})
	}
}

func TestUploadsShowTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, k, own, _ := newLink()
		for _, step := range []struct {
			what          string
			state         transport.TCPState
			sending, slow bool
		}{
			{what: "at first", slow: true},
			{what: "after a quick burst", state: transport.TCPState{Acked: 1 << 20, SendBytesPerSecond: 1e8}},
			{what: "in a slow upload", state: transport.TCPState{Acked: 2 << 20, Backlog: true, SendBytesPerSecond: 1e5},
				sending: true, slow: true},
			{what: "in a gap", state: transport.TCPState{Acked: 2 << 20, Backlog: true}, slow: true},
		} {
			time.Sleep(time.Second)
			*k[own] = step.state
			if l.Sending() != step.sending || l.Slow() != step.slow {
				t.Errorf("%s: sending %v, slow %v", step.what, l.Sending(), l.Slow())
			}
		}
		clear(k)
		time.Sleep(time.Second)
		if l.Busy() || len(l.sockets) > 0 {
			t.Errorf("%d closed sockets are kept", len(l.sockets))
		}
	})
}

func TestWatchdogEndsSilenceAndTrickling(t *testing.T) {
	listener := expect.Value(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	conn := expect.Value(net.Dial("tcp", listener.Addr().String()))
	defer conn.Close()
	const patience = 30 * time.Second
	for trickles, want := range map[time.Duration]time.Duration{
		0: patience, time.Minute: time.Minute + patience, time.Hour: MessageTimeMax,
	} {
		synctest.Test(t, func(t *testing.T) {
			began, expired := time.Now(), make(chan struct{})
			w := Watchdog{Conn: conn, Patience: patience, Expire: func() { close(expired) },
				Direction: func(transport.TCPState) uint64 { return uint64(min(time.Since(began), trickles).Seconds()) }}
			w.Arm()
			<-expired
			if took := time.Since(began); took != want {
				t.Errorf("a peer that trickles for %v is given up after %v, want %v", trickles, took, want)
			}
			w.Arm()
			w.Disarm()
			time.Sleep(time.Hour) // a second expiry would panic
		})
	}
}

func TestRoundTripIsThatOfTheQuickestOpenSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, k, near, far := newLink()
		*k[near] = transport.TCPState{LeastRoundTrip: time.Millisecond, RoundTrip: time.Second}
		*k[far] = transport.TCPState{LeastRoundTrip: 20 * time.Millisecond}
		for _, want := range []time.Duration{time.Millisecond, 20 * time.Millisecond} {
			time.Sleep(pollEvery)
			l.read()
			if got := l.RoundTrip(); got != want {
				t.Errorf("with %d sockets: %v, want %v", len(k), got, want)
			}
			delete(k, near)
		}
	})
}

func TestOneNearSocketMakesALinkNear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, k, near, far := newLink()
		k[far].LeastRoundTrip = 20 * time.Millisecond
		for _, want := range []bool{false, true} {
			time.Sleep(pollEvery)
			l.read()
			if got := progress.IsFar(l); got != want {
				t.Errorf("with %d sockets: Far is %v", len(k), got)
			}
			delete(k, near)
		}
	})
}
