package link

import (
	"net"
	"time"
)

const (
	// kernelTick is the worst resolution of the kernel's ages. What has moved within it belongs to the transfer before.
	kernelTick = 10 * time.Millisecond
	// aheadBytesMax is more than a transfer and all that can be queued before it. If so much has crossed a shared
	// connection, the transfer does not wait for the link.
	aheadBytesMax = 48 << 20
)

// Transfer is a request and its reply. One goroutine uses it at a time.
type Transfer struct {
	link  *Link
	began time.Time

	socket     *socket // at the last call of Moving
	firstBytes uint64  // that had crossed it at the first such call
}

// Begin starts a transfer.
func (l *Link) Begin() Transfer { return Transfer{link: l, began: time.Now()} }

// Moving reports whether the transfer only waits for the link: its connection moves data, or other connections crowd
// it out. The second excuse lasts for the link's slack. conn is nil while the transfer has no connection.
func (t *Transfer) Moving(conn net.Conn) bool {
	if time.Since(t.began) < kernelTick {
		return false
	}
	l := t.link
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pollLocked()
	r, s := l.reading, l.sockets[tcpOf(conn)]
	if hasMoved := s != nil && s.moved.Sub(t.began) > kernelTick; !hasMoved {
		return r.isRecent(r.moved) && time.Since(t.began) < r.slack
	}
	crossed := s.Acked + s.Received
	if t.socket != s {
		t.socket, t.firstBytes = s, crossed
	}
	return r.isRecent(s.moved) && crossed-t.firstBytes < aheadBytesMax
}
