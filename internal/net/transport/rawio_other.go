//go:build !linux || race

package transport

import (
	"io"
	"net"
)

// rawIO returns conn. The race detector must see a socket's system calls, because they order its two ends.
func rawIO(conn net.Conn) io.ReadWriter { return conn }
