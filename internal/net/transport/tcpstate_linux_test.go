package transport

import (
	"math"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// dropInput makes conn lose every packet that arrives.
func dropInput(t *testing.T, conn net.Conn) {
	filter := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET}}
	Control(conn, func(fd int) {
		expect.NoError(t, unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, filter))
	})
}

func awaitTCPInfo(t *testing.T, conn net.Conn, isReached func(*unix.TCPInfo) bool) (info *unix.TCPInfo) {
	t.Helper()
	for began := time.Now(); time.Since(began) < generousWait; time.Sleep(10 * time.Millisecond) {
		Control(conn, func(fd int) { info = expect.Value(unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)) })
		if isReached(info) {
			return info
		}
	}
	t.Fatalf("the socket stays at %+v", info)
	return nil
}

func TestRetransmitsSteadilyWhereBBRIsTheDefault(t *testing.T) {
	near, far := socketPair(t)
	var err error
	Control(near, func(fd int) { err = unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, "bbr") })
	if err != nil {
		machine.LeaveOut(t, "needs the congestion control BBR")
	}
	AvoidBBR(near)
	RetransmitSteadily(near)
	dropInput(t, far)
	expect.Value(near.Write([]byte("keep-alive")))
	info := awaitTCPInfo(t, near, func(info *unix.TCPInfo) bool { return info.Retransmits >= 2 })
	if info.Backoff >= info.Retransmits {
		t.Errorf("TCP has doubled its wait after each of %d losses", info.Retransmits)
	}
}

func TestAClosedWindowIsNoLoss(t *testing.T) {
	near, far := socketPair(t)
	expect.NoError(t, far.SetReadBuffer(64<<10))
	go func() { _, _ = near.Write(make([]byte, 1<<20)) }()
	isPeerFull := func(*unix.TCPInfo) bool {
		state, _ := TCPStateOf(near)
		return state.PeerIsFull
	}
	awaitTCPInfo(t, near, isPeerFull)
	dropInput(t, far)
	awaitTCPInfo(t, near, func(info *unix.TCPInfo) bool { return !isPeerFull(info) })
}

func TestOnlyDistantConnectionsArePaced(t *testing.T) {
	for from, want := range map[time.Duration]bool{time.Hour: false, 0: true} {
		conn, _ := socketPair(t)
		PaceFrom(conn, from)
		info := awaitTCPInfo(t, conn, func(*unix.TCPInfo) bool { return true })
		if isPaced := info.Max_pacing_rate == math.MaxInt32; isPaced != want {
			t.Errorf("from a round trip of %v, the rate's limit is %d", from, info.Max_pacing_rate)
		}
	}
}
