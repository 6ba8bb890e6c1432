package transport

import (
	"crypto/tls"
	"crypto/x509"
	stderrors "errors"
	"io"
	"net"
	"sync"

	"dfs/internal/auth/pki"
)

const (
	// gatherBytes is how much ciphertext one system call may carry. A tls.Conn by itself makes one call for each record
	// of 16 KiB.
	gatherBytes = 288 << 10
	// handshakeBytesMax bounds what is read from a peer before it is admitted.
	handshakeBytesMax = 128 << 10
)

var errHandshakeTooLong = stderrors.New("the peer sent too much before it was admitted")

var gatherBuffers = sync.Pool{New: func() any { return new([gatherBytes]byte) }}

// Conn is a connection whose peer TLS has verified. The caller closes it after a failed or timed-out write.
type Conn struct {
	net.Conn // the socket, for addresses and deadlines

	tls     *tls.Conn
	socket  *socket
	plain   io.ReadWriter // replaces tls on a local socket
	peer    pki.Peer
	writing sync.Mutex
	onClose func() // may be nil

	sentAhead string // the part of a preface that the caller has yet to write; guarded by writing
}

func newConn(raw net.Conn, side func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) *Conn {
	s := &socket{Conn: raw, raw: rawIO(raw), bytesLeft: handshakeBytesMax}
	return &Conn{Conn: raw, socket: s, tls: side(s, config)}
}

// PeerOf returns the verified peer of conn. It returns false for a plain connection.
func PeerOf(conn net.Conn) (pki.Peer, bool) {
	switch c := conn.(type) {
	case *Conn:
		return c.peer, true
	case *prefixed:
		return PeerOf(c.Conn)
	}
	return pki.Peer{}, false
}

// SocketOf returns the connection below TLS and Unread. The caller must not read or write it.
func SocketOf(conn net.Conn) net.Conn {
	switch c := conn.(type) {
	case *Conn:
		return SocketOf(c.Conn)
	case *tls.Conn:
		return SocketOf(c.NetConn())
	case *prefixed:
		return SocketOf(c.Conn)
	}
	return conn
}

func (c *Conn) presented() []*x509.Certificate { return c.tls.ConnectionState().PeerCertificates }

// Unwrap returns conn without the layers that only pass bytes on: a dropped cipher, and an Unread whose bytes have been
// read. The caller may read and write the result, but closes conn.
func Unwrap(conn net.Conn) net.Conn {
	if c, ok := conn.(*prefixed); ok && len(c.prefix) == 0 {
		return Unwrap(c.Conn)
	}
	if c, ok := conn.(*Conn); ok && c.plain != nil {
		return c.Conn
	}
	return conn
}

// Read returns the next bytes.
func (c *Conn) Read(p []byte) (int, error) {
	if c.plain != nil {
		return c.plain.Read(p)
	}
	return c.tls.Read(p)
}

// Write sends p.
func (c *Conn) Write(p []byte) (int, error) {
	if c.plain != nil {
		return c.plain.Write(p)
	}
	n, err := c.writeBuffers(p)
	return int(n), err
}

func (c *Conn) writeBuffers(buffers ...[]byte) (written int64, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.socket.startGathering()
	for _, p := range buffers {
		if err = c.writeUnsent(p); err != nil {
			break
		}
		written += int64(len(p))
	}
	if flushErr := c.socket.stopGathering(); flushErr != nil {
		return 0, flushErr
	}
	return written, err
}

// Close closes the socket without TLS's closing alert, which can block on a stalled peer. Every protocol above has
// frames of its own, so it notices a truncation.
func (c *Conn) Close() error {
	if c.onClose != nil {
		c.onClose()
	}
	return c.Conn.Close()
}

// WriteBuffers sends the buffers in few system calls, on a plain or a TLS connection. It sets the elements to nil.
func WriteBuffers(conn net.Conn, buffers net.Buffers) (int64, error) {
	defer clear(buffers)
	conn = Unwrap(conn)
	switch c := conn.(type) {
	case *Conn:
		return c.writeBuffers(buffers...)
	case *prefixed:
		return WriteBuffers(c.Conn, buffers)
	}
	if len(buffers) == 1 {
		n, err := rawIO(conn).Write(buffers[0])
		return int64(n), err
	}
	return buffers.WriteTo(conn)
}

// Reader returns the cheapest way to read conn. The caller reads conn in no other way afterwards.
func Reader(conn net.Conn) io.Reader { return rawIO(Unwrap(conn)) }

// socket is the connection below a tls.Conn. It batches the records in both directions.
type socket struct {
	net.Conn
	raw io.ReadWriter

	// Only the reader uses these.
	unread    []byte     // what the listener has read to tell TLS from plain
	bytesLeft int        // what the peer may still send before it is admitted
	readAhead *readAhead // nil until the peer is admitted

	// A tls.Conn also writes from Read, for example to reply to a key update.
	mu       sync.Mutex
	gathered []byte // nil unless gathering
	writeErr error
}

// admit lifts the limit on reads.
func (s *socket) admit() {
	s.readAhead = &readAhead{source: s.raw}
	if local, ok := s.Conn.(*localConn); ok {
		local.settle()
	}
}

func (s *socket) Read(p []byte) (int, error) {
	if s.readAhead != nil {
		return s.readAhead.Read(p)
	}
	if len(s.unread) > 0 {
		n := copy(p, s.unread)
		s.unread = s.unread[n:]
		return n, nil
	}
	if s.bytesLeft == 0 {
		return 0, errHandshakeTooLong
	}
	n, err := s.Conn.Read(p[:min(len(p), s.bytesLeft)])
	s.bytesLeft -= n
	return n, err
}

func (s *socket) Write(record []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(record) > cap(s.gathered)-len(s.gathered) {
		s.flush()
	}
	if len(record) > cap(s.gathered) {
		s.send(record)
	} else {
		s.gathered = append(s.gathered, record...)
	}
	if s.writeErr != nil {
		return 0, s.writeErr
	}
	return len(record), nil
}

func (s *socket) startGathering() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gathered = gatherBuffers.Get().(*[gatherBytes]byte)[:0]
}

func (s *socket) stopGathering() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush()
	gatherBuffers.Put((*[gatherBytes]byte)(s.gathered[:gatherBytes]))
	s.gathered = nil
	return s.writeErr
}

func (s *socket) flush() {
	s.send(s.gathered)
	s.gathered = s.gathered[:0]
}

func (s *socket) send(p []byte) {
	if len(p) > 0 && s.writeErr == nil {
		_, s.writeErr = s.raw.Write(p)
	}
}

// Unread returns conn with the bytes that were read from it put back.
func Unread(conn net.Conn, first []byte) net.Conn { return &prefixed{Conn: conn, prefix: first} }

// prefixed gives the bytes back that were read to decide.
type prefixed struct {
	net.Conn
	prefix []byte
}

func (p *prefixed) Read(b []byte) (int, error) {
	if len(p.prefix) > 0 {
		n := copy(b, p.prefix)
		p.prefix = p.prefix[n:]
		return n, nil
	}
	return p.Conn.Read(b)
}
