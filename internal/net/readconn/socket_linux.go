package readconn

import (
	"io"
	"slices"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// vectorMax is IOV_MAX, the most buffers that one readv(2) takes.
const vectorMax = 1024

type ioVector []unix.Iovec

// readVector is Read into several buffers, none of them empty.
func (c *conn) readVector(buffers [][]byte) (int, error) {
	if c.socket == nil {
		return c.Read(buffers[0])
	}
	buffers = buffers[:min(len(buffers), vectorMax)]
	c.vector = slices.Grow(c.vector[:0], len(buffers))[:len(buffers)]
	defer clear(c.vector)
	for i, b := range buffers {
		c.vector[i].Base = &b[0]
		c.vector[i].SetLen(len(b))
	}
	var n uintptr
	var errno syscall.Errno
	err := c.socket.Read(func(fd uintptr) bool {
		// The socket never blocks, so the scheduler need not know of the call, and no signal interrupts it.
		n, _, errno = unix.RawSyscall(unix.SYS_READV, fd, uintptr(unsafe.Pointer(&c.vector[0])), uintptr(len(c.vector)))
		return errno != unix.EAGAIN
	})
	switch {
	case err != nil:
		return 0, err
	case errno != 0:
		return 0, errno
	case n == 0:
		return 0, io.ErrUnexpectedEOF
	}
	return int(n), nil
}
