package poolrpc

import (
	"net"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/net/transport"
	"dfs/internal/pool/slot"
)

const (
	// smallReadBlocks is the size up to which a read takes less time than the wake-ups of the threads that serve it.
	smallReadBlocks = 8
	// quickReplyMax is how long TryGet keeps its thread waiting for a reply.
	quickReplyMax = time.Millisecond
)

func isSmall(d slot.Data) bool { return d.Mask.Count() <= smallReadBlocks }

// TryGet implements pool.Client. It serves a small read of a whole copy if no other read is in progress, and if the
// node's last reply was quick.
//
// Get waits in Go's network poller, under several contexts and timers. The process then goes idle, and each reply must
// wake the scheduler's threads again. TryGet waits in poll(2), so the calling thread receives the reply itself.
func (c *Client) TryGet(d slot.Data) bool {
	if !isSmall(d) || checkData(d) != nil || !c.reading.CompareAndSwap(0, 1) {
		return false
	}
	defer c.reading.Add(-1)
	sources := c.locations.get(d.Segment)
	if len(sources) == 0 || slices.ContainsFunc(sources, source.isShard) {
		return false
	}
	sources = rotated(sources, c.rotation)
	from := sources[c.best(sources, c.suspects.list())]
	p := c.peers.at(from.Address)
	if !p.quick.Load() {
		return false
	}
	idle := c.peers.take(p)
	if idle == nil {
		return false
	}
	q := request{typ: frameGet, disk: from.Disk, segment: d.Segment, patience: getPatience, wants: []want{{d.Slot, d.Mask}}}
	if _, err := idle.socket.Write(q.encode()); err != nil {
		_ = idle.socket.Close()
		return false
	}
	if c.awaitInput(idle.socket) {
		return c.peers.receiveSlot(p, idle, d)
	}
	p.quick.Store(false)
	// The late reply is discarded. Closing the connection instead would cost a TLS handshake.
	d.Blocks = slices.Collect(slices.Chunk(make([]byte, len(d.Blocks)*slot.BlockSize), slot.BlockSize))
	go c.peers.receiveSlot(p, idle, d)
	return false
}

// receiveSlot reads the reply to a request for d, and then keeps or closes the connection. It reports whether all blocks
// have arrived intact.
func (ps *peers) receiveSlot(p *peer, c *conn, d slot.Data) bool {
	r := read{Data: d}
	_ = c.socket.SetReadDeadline(time.Now().Add(getPatience)) // here and below, the next read reports a closed socket
	refusal, err := r.receive(c.in)
	_ = c.socket.SetReadDeadline(time.Time{})
	if refusal != nil || err != nil || !ps.keep(p, c) {
		_ = c.socket.Close()
	}
	return r.isDone()
}

// pollInput reports whether input arrives within quickReplyMax.
func pollInput(socket net.Conn) (arrived bool) {
	tcp, ok := transport.SocketOf(socket).(*net.TCPConn)
	if !ok {
		return true // there is nothing to poll, so the caller's read waits
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // an error counts as no input
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(quickReplyMax.Milliseconds()))
		arrived = n > 0
	})
	return arrived
}
