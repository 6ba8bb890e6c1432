package poolrpc

import (
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const ethernetSegment = 1448

// ethernetSocket returns a connection over loopback that has the segments of Ethernet.
func ethernetSocket(t *testing.T) *net.TCPConn {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			must(t, unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, ethernetSegment))
		})
	}}
	socket, err := dialer.Dial("tcp", listener.Addr().String())
	must(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	return socket.(*net.TCPConn)
}

func windowOf(t *testing.T, socket *net.TCPConn) (bytes int) {
	raw, err := socket.SyscallConn()
	must(t, err)
	must(t, raw.Control(func(fd uintptr) {
		bytes, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP)
	}))
	must(t, err)
	return bytes
}

func TestWritersShareANodesWindow(t *testing.T) {
	socket := ethernetSocket(t)
	var w receiveWindow
	w.limitAsNode(socket, 4)
	if got := windowOf(t, socket); got != nodeBytes/4 {
		t.Errorf("one of four writers has a window of %d", got)
	}
	w.limitAsNode(socket, 100)
	if got := windowOf(t, socket); got < segmentsMin*(ethernetSegment-40) || got > segmentsMin*ethernetSegment {
		t.Errorf("one of many writers has a window of %d", got)
	}
	w.limitAsNode(socket, 1)
	if got := windowOf(t, socket); got != wholeWindow {
		t.Errorf("the last writer keeps a window of %d", got)
	}
}

func TestDistantWriterNeedsItsRateForARoundTrip(t *testing.T) {
	var w receiveWindow
	now := time.Now()
	w.neededBytes(&unix.TCPInfo{Bytes_received: 5e6, Min_rtt: 40_000}, now)
	if got := w.neededBytes(&unix.TCPInfo{Bytes_received: 30e6, Min_rtt: 40_000}, now.Add(time.Second)); got != 1e6 {
		t.Errorf("25 MB/s at 40 ms need %d bytes", got)
	}
}

func TestReaderLimitsOnlyNearNodes(t *testing.T) {
	const near, far = 200, 30_000 // microseconds
	var node peer
	now := time.Now()
	for _, step := range []struct {
		after     time.Duration
		roundTrip uint32
		streams   int
		want      int
	}{
		{roundTrip: far, streams: 4, want: wholeWindow},
		{roundTrip: near, streams: 8, want: readerBytes / 8},
		{after: time.Second, roundTrip: far, streams: 4, want: readerBytes / 4}, // a connection behind a queue
		{after: 2 * nearFor, roundTrip: far, streams: 4, want: wholeWindow},
	} {
		if got := node.readerLimit(&unix.TCPInfo{Min_rtt: step.roundTrip}, step.streams, now.Add(step.after)); got != step.want {
			t.Errorf("%+v: a window of %d", step, got)
		}
	}
}
