package readconn

import (
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"dfs/internal/net/transport"
)

const (
	// lingerMax is the longest wait of a thread on one socket.
	lingerMax = time.Millisecond
	// lingerBlocksMax is the largest read after which a thread waits so. Larger reads come several at a time.
	lingerBlocksMax = 16
)

// lingering is set while a thread of this process waits on a socket. Such a thread keeps a processor of the Go
// scheduler, so only one may.
var lingering atomic.Bool

// lingerer waits for a connection's input in poll(2) instead of Go's network poller, while input comes quickly.
//
// A process that waits only in the network poller goes idle between two reads. Each read must then wake the scheduler's
// threads again, which costs several context switches and more time than a small read itself.
type lingerer struct {
	socket syscall.RawConn // nil: the connection has none
	quick  bool            // the last input came within lingerMax
	since  time.Time
}

func newLingerer(conn net.Conn) (l lingerer) {
	if socket, ok := transport.SocketOf(conn).(*net.TCPConn); ok {
		l.socket, _ = socket.SyscallConn() // fails only for a nil connection
	}
	return l
}

// wait may wait for input after a read of so many blocks. The caller then reads as usual, and calls arrived.
func (l *lingerer) wait(blocks int) {
	l.since = time.Now()
	if l.socket == nil || !l.quick || blocks > lingerBlocksMax || !lingering.CompareAndSwap(false, true) {
		return
	}
	defer lingering.Store(false)
	_ = l.socket.Control(pollInput) // the caller's read reports any error
}

func (l *lingerer) arrived() { l.quick = time.Since(l.since) < lingerMax }
