package poolrpc

import (
	"net"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/net/transport"
	"dfs/pool/slot"
)

const (
	// smallReadBlocks is the size up to which a read takes less time than the wake-ups of the threads that serve it.
	smallReadBlocks = 8
	// quickReplyMax is how long TryGet keeps its thread waiting for a reply.
	quickReplyMax = time.Millisecond
)

func isSmall(d slot.Data) bool { return d.Mask.Count() <= smallReadBlocks }

// isSmallRead reports whether q may come from TryGet, and not from a pipeline. The caller then waits for the reply.
func (q request) isSmallRead() bool {
	isRead := q.typ == frameGet || q.typ == frameGetRows
	return isRead && !q.background && len(q.wants) == 1 && q.wants[0].mask.Count()*q.shard.Width() <= smallReadBlocks
}

// TryGet implements pool.Client. It serves a small read if no other read is in progress, and if the last replies of the
// nodes were quick.
//
// Get waits in Go's network poller, under several contexts and timers. The process then goes idle, and each reply must
// wake the scheduler's threads again. TryGet waits in poll(2), so the calling thread receives the reply itself.
func (c *Client) TryGet(d slot.Data) bool {
	if !isSmall(d) || checkData(d) != nil || !c.reading.CompareAndSwap(0, 1) {
		return false
	}
	defer c.reading.Add(-1)
	sources := c.locations.get(d.Segment)
	switch {
	case len(sources) == 0:
		return false
	case slices.ContainsFunc(sources, source.isShard):
		return c.tryShards(d, c.layoutsOf(sources, c.rotation)[0])
	}
	sources = rotated(sources, c.rotation)
	from := sources[c.best(sources, c.suspects.list())]
	q := c.sendQuick(from, frameGet, d.Segment, want{d.Slot, d.Mask})
	if q == nil {
		return false
	}
	r := read{Data: d}
	detach := func() { r.Blocks = rowsAt(d.Mask, discardRow()) }
	return c.awaitQuick(q, r.receive, detach) && r.isDone()
}

// tryShards is the first round of gatherFrom. Damage is left to Get, which reports it to the node.
func (c *Client) tryShards(d slot.Data, l layout) bool {
	r := newRowRead(c, &read{Data: d}, l)
	defer r.close()
	asks := r.plan(func(source) bool { return false })
	sent := make([]*quickRequest, len(asks))
	for i, a := range asks {
		if a != nil {
			sent[i] = c.sendQuick(l.sources[i], frameGetRows, d.Segment, a.want)
		}
	}
	for i, a := range asks {
		receive := func(in vectorReader) (refusal, err error) {
			got, err := a.receive(in, slot.Part{Segment: d.Segment, Shard: l.sources[i].Shard})
			return got.refusal, err
		}
		if sent[i] != nil && c.awaitQuick(sent[i], receive, func() { a.place = discardRow() }) {
			r.take(i, a)
		}
	}
	r.decode()
	return r.missing == 0
}

// discardRow returns the place for all rows of a reply that nobody waits for.
func discardRow() func(int) []byte {
	row := make([]byte, slot.BlockSize)
	return func(int) []byte { return row }
}

// quickRequest is a request of TryGet whose reply is due.
type quickRequest struct {
	peer *peer
	conn *conn
	due  time.Time // counted from the request, so that the waits for several shards overlap
}

// sendQuick returns nil unless the node is quick and has an idle connection.
func (c *Client) sendQuick(from source, typ frameType, segment slot.SegmentID, w want) *quickRequest {
	p := c.peers.at(from.Address)
	if !p.quick.Load() {
		return nil
	}
	idle := c.peers.take(p)
	if idle == nil {
		return nil
	}
	q := request{typ: typ, disk: from.Disk, segment: segment, shard: from.Shard, patience: getPatience, wants: []want{w}}
	if _, err := idle.socket.Write(q.encode()); err != nil {
		_ = idle.socket.Close()
		return nil
	}
	return &quickRequest{peer: p, conn: idle, due: time.Now().Add(getPatience)}
}

// receiveFunc reads the reply for one slot. After a refusal or an error the connection is closed.
type receiveFunc func(in vectorReader) (refusal, err error)

// awaitQuick receives a reply that begins within quickReplyMax, and reports whether one did. A later reply is received in
// the background, after detach has taken the caller's buffers from receive. Closing the connection instead would cost a
// TLS handshake.
func (c *Client) awaitQuick(q *quickRequest, receive receiveFunc, detach func()) (isInTime bool) {
	if c.awaitInput(q.conn.socket) {
		c.peers.receiveQuick(q, receive)
		return true
	}
	q.peer.quick.Store(false)
	detach()
	go c.peers.receiveQuick(q, receive)
	return false
}

// receiveQuick reads the reply, and then keeps or closes the connection.
func (ps *peers) receiveQuick(q *quickRequest, receive receiveFunc) {
	socket := q.conn.socket
	_ = socket.SetReadDeadline(q.due) // here and below, the next read reports a closed socket
	refusal, err := receive(q.conn.in)
	_ = socket.SetReadDeadline(time.Time{})
	if refusal != nil || err != nil || !ps.keep(q.peer, q.conn) {
		_ = socket.Close()
	}
}

// pollInput reports whether input arrives within quickReplyMax.
func pollInput(socket net.Conn) (arrived bool) {
	pollable, ok := transport.SocketOf(socket).(syscall.Conn)
	if !ok {
		return true // there is nothing to poll, so the caller's read waits
	}
	raw, err := pollable.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // an error counts as no input
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(quickReplyMax.Milliseconds()))
		arrived = n > 0
	})
	return arrived
}
