package transport

import (
	"net"
	"time"
)

// TCPState is what the kernel knows of a connection. Unlike reads and writes, it shows single packets, below the
// records of TLS and behind the socket's buffer.
type TCPState struct {
	Acked, Received           uint64        // bytes so far
	SinceAcked, SinceReceived time.Duration // the age of the last acknowledgement, and of the last data
	Backlog                   bool          // packets are on their way, and not just a single one
	PeerIsFull                bool          // data waits for room at the peer, which still replies to TCP's probes
	RoundTrip                 time.Duration // smoothed, plus its mean deviation
	LeastRoundTrip            time.Duration // of the last five minutes
	SendBytesPerSecond        uint64        // the last rate that the link has limited, or a higher one since

	PacketsSent, PacketsResent         uint32 // with data, so far
	PacketsReceived, PacketsOutOfOrder uint32
}

const (
	// delayedAck is the time for which Linux may hold back an acknowledgement. A round trip up to it shows no queue.
	delayedAck = 40 * time.Millisecond
	// slackRoundTrips covers a packet that is lost three times, because TCP doubles its wait each time.
	slackRoundTrips = 12
	// SlackMax bounds Slack.
	SlackMax = 10 * time.Second
)

// Slack returns how long the connection may stand still because of queues and lost packets.
func (s TCPState) Slack() time.Duration {
	return min(slackRoundTrips*max(s.RoundTrip-delayedAck, 0), SlackMax)
}

// slackOf is Slack for a connection that may have no TCPState.
func slackOf(conn net.Conn) time.Duration {
	state, _ := TCPStateOf(conn)
	return state.Slack()
}

// Control calls f with the socket of conn, if that is an open TCP socket.
func Control(conn net.Conn, f func(fd int)) {
	tcp, ok := SocketOf(conn).(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { f(int(fd)) }) // it fails only for a closed socket
	}
}
