package transport

import (
	"math"
	"net"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// TCPStateOf reports false if conn is closed, or does not run over TCP.
func TCPStateOf(conn net.Conn) (state TCPState, ok bool) {
	Control(conn, func(fd int) {
		info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return
		}
		ok = true
		waitsForRoom := info.Unacked == 0 && info.Notsent_bytes > 0 && info.Snd_wnd < info.Snd_mss
		state = TCPState{
			Acked:              info.Bytes_acked,
			Received:           info.Bytes_received,
			SinceAcked:         time.Duration(info.Last_ack_recv) * time.Millisecond,
			SinceReceived:      time.Duration(info.Last_data_recv) * time.Millisecond,
			Backlog:            info.Unacked > 1 || info.Unacked == 1 && info.Notsent_bytes > 0,
			PeerIsFull:         waitsForRoom && info.Probes <= 1,
			RoundTrip:          time.Duration(info.Rtt+info.Rttvar) * time.Microsecond,
			LeastRoundTrip:     time.Duration(min(info.Min_rtt, info.Rtt)) * time.Microsecond, // Rtt is 0 without a sample
			SendBytesPerSecond: info.Delivery_rate,
			PacketsSent:        info.Data_segs_out,
			PacketsResent:      info.Total_retrans,
			PacketsReceived:    info.Data_segs_in,
			PacketsOutOfOrder:  info.Rcv_ooopack,
		}
	})
	return state, ok
}

// SetUserTimeout makes the kernel close conn when data stays unacknowledged for d. A failure is ignored, because the
// time-outs above find a dead peer a little later.
func SetUserTimeout(conn net.Conn, d time.Duration) {
	Control(conn, func(fd int) {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
	})
}

// RetransmitSteadily keeps TCP from doubling its wait for the first six losses in a row, while conn has few packets in
// flight. Otherwise a keep-alive that a full queue has dropped three times would come too late for its lease.
func RetransmitSteadily(conn net.Conn) {
	Control(conn, func(fd int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1) })
}

// AvoidBBR lets RetransmitSteadily work on a quiet connection. With BBR, that never leaves its first slow start, which
// the kernel exempts (tcp_stream_is_thin). Reno is the one algorithm that every user may choose.
func AvoidBBR(conn net.Conn) {
	Control(conn, func(fd int) {
		if name, _ := unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION); strings.HasPrefix(name, "bbr") {
			_ = unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, "reno") // a route may forbid it
		}
	})
}

// PaceFrom makes TCP spread each window over the round trip, if that takes at least roundTrip. Otherwise CUBIC sends a
// reply that follows a pause in one burst, which overflows a short queue. Any limit on the rate turns pacing on, for as
// long as conn lives (SO_MAX_PACING_RATE in sk_setsockopt).
func PaceFrom(conn net.Conn, roundTrip time.Duration) {
	if state, _ := TCPStateOf(conn); state.LeastRoundTrip >= roundTrip {
		Control(conn, func(fd int) { _ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MAX_PACING_RATE, math.MaxInt32) })
	}
}

// LimitUnsent keeps the data of a gRPC connection out of the socket's buffer, where a fast link has made room for
// megabytes. There a small message could not pass. Loopback is left alone, because it is never slow.
func LimitUnsent(conn net.Conn) {
	const unsentBytesMax = 64 << 10
	if peer, ok := conn.RemoteAddr().(*net.TCPAddr); ok && !peer.IP.IsLoopback() {
		Control(conn, func(fd int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentBytesMax) })
	}
}
