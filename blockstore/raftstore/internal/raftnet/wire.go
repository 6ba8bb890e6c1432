package raftnet

import (
	"bufio"
	stderrors "errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/net/linger"
	"dfs/internal/net/link"
	"dfs/internal/net/transport"
)

const (
	// storeRate is the slowest rate, in bytes per second, at which a follower may store a request that has arrived.
	storeRate = 1 << 20
	// requestTimeMax bounds a request that keeps moving. The longest one takes 10 minutes at 256 kbit/s.
	requestTimeMax = time.Hour
	// appendConnsMax bounds the connections that are served.
	appendConnsMax = 64
	// appendReadBytes is the read buffer for heads and bodies. Large entries bypass it.
	appendReadBytes = 16 << 10
	// lingerBytesMax is the largest request after which a follower lingers. A small one usually comes from an fsync,
	// and the next then follows soon.
	lingerBytesMax = 64 << 10
)

// appendWire carries the AppendEntries requests that have entries, on connections of its own.
//
// Raft's transport copies each entry through two buffers on either side. Here the data goes from the log's cache to
// the socket, and from the socket into the entry. A connection carries one request at a time.
type appendWire struct {
	stream  *stream
	inbox   *inbox
	timeout time.Duration
	log     *slog.Logger
	meter   *Meter
	once    sync.Once
	wg      sync.WaitGroup
	slots   chan struct{} // one for each served connection

	mu   sync.Mutex
	idle map[raft.ServerAddress]*appendConn // at most one per target
}

func newAppendWire(s *stream, in *inbox, log *slog.Logger) *appendWire {
	return &appendWire{stream: s, inbox: in, timeout: in.timeout, log: log, slots: make(chan struct{}, appendConnsMax),
		idle: map[raft.ServerAddress]*appendConn{}}
}

// start serves the wire's connections, and forwards the requests of raft's own transport to the inbox.
func (w *appendWire) start(other <-chan raft.RPC) {
	w.inbox.wg.Go(func() { w.inbox.forward(other) })
	w.wg.Go(w.accept)
}

// close ends every connection and waits for the goroutines.
func (w *appendWire) close() {
	w.once.Do(func() {
		close(w.inbox.closed)
		_ = w.stream.Close()
	})
	w.wg.Wait()
	w.inbox.wg.Wait()
}

// patience returns how long a request of that many bytes may stand still.
func (w *appendWire) patience(bytes int) time.Duration {
	return w.timeout + time.Duration(bytes)*time.Second/storeRate
}

// newWatchdog returns a watchdog that makes the reads and writes of conn time out.
func newWatchdog(conn net.Conn, direction link.Direction) *link.Watchdog {
	expire := func() { _ = conn.SetDeadline(time.Unix(1, 0)) }
	return &link.Watchdog{Conn: rawConn(conn), Direction: direction, Expire: expire}
}

// appendConn is a connection to a follower, used by one request at a time.
type appendConn struct {
	conn     net.Conn
	raw      net.Conn // conn without its wrapper, for writev
	r        *bufio.Reader
	watchdog *link.Watchdog
	frame    []byte
	payloads [][]byte
}

func newAppendConn(conn net.Conn) *appendConn {
	return &appendConn{conn: conn, raw: rawConn(conn), r: bufio.NewReaderSize(conn, 1024),
		watchdog: newWatchdog(conn, link.Outbound)}
}

// send sends a request and waits for the reply. If done is false the request must use raft's transport, because no
// frame can hold it. An error is either the peer's, or that of the connection, which is then closed. A request that
// fails on a stale connection is sent once more.
func (w *appendWire) send(target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) (done bool, err error) {
	for range 2 {
		var stale bool
		if done, stale, err = w.attempt(target, args, resp); !stale {
			break
		}
	}
	return done, err
}

// attempt is send on one connection. It sets stale if a reused connection failed as if the peer had closed it.
func (w *appendWire) attempt(target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) (done, stale bool, err error) {
	c, reused, err := w.take(target)
	if err != nil {
		return true, false, err
	}
	var size int
	var ok bool
	c.frame, c.payloads, size, ok = encodeAppend(c.frame, args, c.payloads[:0])
	if !ok {
		clear(c.payloads)
		w.giveBack(target, c)
		return false, false, nil
	}
	begun := time.Now()
	problem, err := c.exchange(size, w.patience(size), resp)
	if problem == "" {
		w.meter.sent(target, args, begun, err)
	}
	if err != nil {
		c.conn.Close()
		return true, reused && time.Since(begun) <= staleWithin, errors.New(errors.KindUnavailable, "cannot send %d "+
			"log entries to %s: %w", len(args.Entries), target, err)
	}
	w.giveBack(target, c)
	if problem != "" {
		return true, false, stderrors.New(problem)
	}
	return true, false, nil
}

// exchange writes the frame and its payloads, and reads the reply.
func (c *appendConn) exchange(size int, patience time.Duration,
	resp *raft.AppendEntriesResponse) (problem string, err error) {
	c.watchdog.ArmFor(patience, requestTimeMax)
	defer c.watchdog.Disarm()
	c.payloads = append(c.payloads, nil)
	copy(c.payloads[1:], c.payloads)
	c.payloads[0] = c.frame
	n, err := transport.WriteBuffers(c.raw, c.payloads)
	if err == nil && n != int64(size) {
		err = io.ErrShortWrite
	}
	if err != nil {
		return "", err
	}
	return readReply(c.r, resp)
}

// take returns an idle or new connection to target.
func (w *appendWire) take(target raft.ServerAddress) (c *appendConn, reused bool, err error) {
	w.mu.Lock()
	c = w.idle[target]
	delete(w.idle, target)
	w.mu.Unlock()
	if c != nil {
		return c, true, nil
	}
	conn, err := w.stream.Dial(target, w.timeout)
	if err != nil {
		return nil, false, err
	}
	return newAppendConn(conn), false, nil
}

// rawConn removes the stream's wrapper, because transport.WriteBuffers batches only on a bare TCP or TLS connection.
func rawConn(conn net.Conn) net.Conn {
	if s, ok := conn.(*streamConn); ok {
		return s.Conn
	}
	return conn
}

// giveBack keeps c for the next request. A second connection to the same target, from a request that outlived its
// term, is closed.
func (w *appendWire) giveBack(target raft.ServerAddress, c *appendConn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.idle[target] != nil {
		c.conn.Close()
		return
	}
	w.idle[target] = c // closing the stream closes c
}

// accept serves what members open, until the stream is closed.
func (w *appendWire) accept() {
	for {
		conn, err := w.stream.Accept()
		if err != nil {
			return // only closing the stream ends the listener
		}
		select {
		case w.slots <- struct{}{}:
		default:
			w.log.Error("too many connections bring log entries; the newest is closed", "from",
				conn.RemoteAddr().String(), "limit", appendConnsMax)
			conn.Close()
			continue
		}
		w.wg.Go(func() {
			defer func() { <-w.slots }()
			defer conn.Close()
			if err := w.serve(conn); err != nil {
				w.log.Warn("a connection that brings log entries ends", "from", conn.RemoteAddr().String(), "err", err)
			}
		})
	}
}

// serve handles the requests on conn in sequence. It returns nil if conn ends between two requests or this node
// closes.
func (w *appendWire) serve(conn net.Conn) error {
	r := bufio.NewReaderSize(conn, appendReadBytes)
	watchdog := newWatchdog(conn, link.Inbound)
	waiter := linger.On(rawConn(conn))
	var answer []byte
	for {
		if err := conn.SetDeadline(time.Time{}); err != nil {
			return w.unlessClosed(err)
		}
		if _, err := r.Peek(1); err != nil { // an idle connection has no deadline
			return nil
		}
		waiter.Arrived()
		watchdog.ArmFor(w.patience(appendBodyMax), requestTimeMax)
		req, err := readAppend(r, func(bytes int) { watchdog.ArmFor(w.patience(bytes), requestTimeMax) })
		watchdog.Disarm()
		if err != nil {
			return w.unlessClosed(err)
		}
		resp, problem, err := w.handle(req)
		if err != nil {
			return w.unlessClosed(err)
		}
		answer = encodeReply(answer, resp, problem)
		if err := conn.SetWriteDeadline(time.Now().Add(w.timeout)); err != nil {
			return w.unlessClosed(err)
		}
		if _, err := conn.Write(answer); err != nil {
			return w.unlessClosed(err)
		}
		if entryBytes(req.Entries) <= lingerBytesMax {
			waiter.Wait(linger.ForCommit)
		}
	}
}

// handle returns the reply to a request, as inbox.deliver does.
func (w *appendWire) handle(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, string, error) {
	if isEcho(req) {
		return &raft.AppendEntriesResponse{RPCHeader: req.RPCHeader}, "", nil
	}
	bytes, begun := entryBytes(req.Entries), time.Now()
	defer w.meter.received(bytes, begun)
	return w.inbox.deliver(req)
}

// unlessClosed ignores the error of a connection that the wire's own Close has ended.
func (w *appendWire) unlessClosed(err error) error {
	if chans.Closed(w.inbox.closed) {
		return nil
	}
	return err
}
