package poolrpc

import (
	"net"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/net/transport"
	"dfs/pool/slot"
)

// Streams that arrive over one link overflow a short queue before it. Their losses leave one stream a third of
// another's speed for many seconds, and with BBR they cause timeouts. So the receiver gives each stream an equal
// window, and the windows together fit into the queue. The socket's buffer keeps its size.
// If the window cannot be set, only speed suffers.
const (
	// The streams to a reader divide readerBytes, which fill a gigabit link with a round trip of 2.6 ms. Those to a
	// node get more, because their acknowledgements wait behind the slots that the node forwards.
	readerBytes, nodeBytes = 320 << 10, 448 << 10
	// readerStreamsMin is the number of requests that the default read-ahead has in flight.
	readerStreamsMin = 4
	// The least window, in TCP segments. Shards have a lower one, because they travel in several times as many streams.
	segmentsMin, shardSegmentsMin = 32, 12
	// wholeWindow leaves the window to the socket's buffer.
	wholeWindow = 1 << 30
	// A reader limits the streams from a node for nearFor after one of them has shown a round trip of nearRoundTrip.
	nearRoundTrip, nearFor = time.Millisecond, time.Minute
	// ratePeriod is the least time over which a writer's rate is measured.
	ratePeriod = 100 * time.Millisecond
)

// receiveWindow is the window of one connection. Its methods are called for each slot, because the kernel resets the
// limit when it tunes the buffer. streams is the number of transfers that are arriving, this one included.
type receiveWindow struct {
	limited bool
	shard   slot.Shard // of the current request

	measuredAt     time.Time
	receivedBytes  uint64 // at that time
	bytesPerSecond float64
}

// limitAsReader keeps room for streams that are about to begin, because TCP cannot take back an offered window.
func (w *receiveWindow) limitAsReader(socket net.Conn, from *peer, streams int) {
	streams = max(streams, readerStreamsMin)
	w.set(socket, streams, func(info *unix.TCPInfo) int { return from.readerLimit(info, streams, time.Now()) })
}

// readerLimit leaves a distant node its whole window.
func (p *peer) readerLimit(info *unix.TCPInfo, streams int, now time.Time) int {
	if leastRoundTrip(info) <= nearRoundTrip {
		p.nearAt.Store(&now)
	}
	if at := p.nearAt.Load(); at == nil || now.Sub(*at) > nearFor {
		return wholeWindow
	}
	return readerBytes / streams
}

// limitAsNode gives a writer an equal part of nodeBytes, or twice its bandwidth-delay product if that is more. So a
// distant writer can speed up until a queue forms. The round trip alone does not show the distance, because a connection
// that was opened behind a queue also has a long one.
func (w *receiveWindow) limitAsNode(socket net.Conn, streams int) {
	w.set(socket, streams, func(info *unix.TCPInfo) int {
		return max(nodeBytes/streams, 2*w.neededBytes(info, time.Now()))
	})
}

func (w *receiveWindow) neededBytes(info *unix.TCPInfo, now time.Time) int {
	if elapsed := now.Sub(w.measuredAt); elapsed >= ratePeriod {
		w.bytesPerSecond = float64(info.Bytes_received-w.receivedBytes) / elapsed.Seconds()
		w.measuredAt = now
		w.receivedBytes = info.Bytes_received
	}
	return int(min(w.bytesPerSecond*leastRoundTrip(info).Seconds(), wholeWindow/4))
}

func leastRoundTrip(info *unix.TCPInfo) time.Duration {
	return time.Duration(info.Min_rtt) * time.Microsecond
}

func (w *receiveWindow) leastSegments() int {
	if w.shard == slot.Whole {
		return segmentsMin
	}
	return shardSegmentsMin
}

// set gives a stream its limit, or its whole window if it is alone.
func (w *receiveWindow) set(socket net.Conn, streams int, limit func(*unix.TCPInfo) int) {
	shared := streams > 1
	if !shared && !w.limited {
		return
	}
	w.limited = shared
	transport.Control(socket, func(fd int) {
		bytes := wholeWindow
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil && shared {
			bytes = max(limit(info), w.leastSegments()*int(info.Advmss))
		}
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, bytes)
	})
}
