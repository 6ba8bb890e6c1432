package transport

import (
	"net"
	"syscall"
)

// VectorReader reads a connection into several buffers at once. It is not safe for concurrent use.
type VectorReader struct {
	conn   net.Conn
	socket syscall.RawConn // nil if the bytes need a cipher, or do not come from a socket
	vector ioVector
}

// NewVectorReader returns a reader that buffers nothing.
func NewVectorReader(conn net.Conn) VectorReader {
	r := VectorReader{conn: conn}
	if socket, ok := Unwrap(conn).(syscall.Conn); ok {
		r.socket, _ = socket.SyscallConn() // fails only for a nil connection
	}
	return r
}

// IsDirect reports whether the kernel fills the buffers. Otherwise each call fills only the first.
func (r *VectorReader) IsDirect() bool { return r.socket != nil }

// Advance removes n bytes from the front of buffers.
func Advance(buffers [][]byte, n int) [][]byte {
	for len(buffers) > 0 && n >= len(buffers[0]) {
		n, buffers = n-len(buffers[0]), buffers[1:]
	}
	if n > 0 {
		buffers[0] = buffers[0][n:]
	}
	return buffers
}
