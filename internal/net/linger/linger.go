// Package linger waits for a connection's input in poll(2) instead of Go's network poller, while input comes quickly.
//
// A process that waits only in the network poller goes idle between two messages. Each message must then wake the
// scheduler's threads again, which costs several context switches and more time than a small request itself.
package linger

import (
	"net"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"dfs/internal/net/transport"
)

// The longest waits of a thread on one socket.
const (
	ForRead   = time.Millisecond     // among small reads
	ForCommit = 3 * time.Millisecond // among commits
	ForShard  = 3 * time.Millisecond // among the small reads of a pool, of which each node gets a part
)

// yieldEvery is how often a lingering goroutine passes through the scheduler. After 10 ms without that, runtime.retake
// takes its processor, and the monitor thread then wakes every 20 µs for the next few milliseconds.
const yieldEvery = 4 * time.Millisecond

// lingering is set while a thread of this process waits on a socket. Such a thread keeps a processor of the Go
// scheduler, so only one may.
var lingering atomic.Bool

// Waiter belongs to the reader of one connection.
type Waiter struct {
	socket  syscall.RawConn // nil: Wait never waits
	since   time.Time
	yielded time.Time
	took    time.Duration // from the last Wait to its input; 0 before the first input
}

// On returns a Waiter for conn. With one processor it never waits, because no other goroutine could run meanwhile.
func On(conn net.Conn) (w Waiter) {
	if socket, ok := transport.SocketOf(conn).(syscall.Conn); ok && runtime.GOMAXPROCS(0) > 1 {
		w.socket, _ = socket.SyscallConn() // fails only for a nil connection
	}
	return w
}

// Wait waits up to limit for input, if the last input came within that time. The caller has no unread input. It then
// reads as usual, and calls Arrived.
func (w *Waiter) Wait(limit time.Duration) {
	w.since = time.Now()
	wasQuick := 0 < w.took && w.took < limit
	if w.socket == nil || !wasQuick || !lingering.CompareAndSwap(false, true) {
		return
	}
	defer lingering.Store(false)
	if w.since.Sub(w.yielded) > yieldEvery {
		w.yielded = w.since
		runtime.Gosched()
	}
	_ = w.socket.Control(func(fd uintptr) { pollInput(fd, limit) }) // the caller's read reports any error
}

// Arrived notes that the input has come.
func (w *Waiter) Arrived() { w.took = max(time.Since(w.since), 1) }
