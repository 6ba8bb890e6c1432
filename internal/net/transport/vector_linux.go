package transport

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

// Read is io.Reader.Read for several buffers, none of them empty.
func (r *VectorReader) Read(buffers [][]byte) (int, error) {
	if r.socket == nil {
		return r.conn.Read(buffers[0])
	}
	buffers = buffers[:min(len(buffers), vectorMax)]
	r.vector = slices.Grow(r.vector[:0], len(buffers))[:len(buffers)]
	defer clear(r.vector)
	for i, b := range buffers {
		r.vector[i].Base = &b[0]
		r.vector[i].SetLen(len(b))
	}
	var n uintptr
	var errno syscall.Errno
	err := r.socket.Read(func(fd uintptr) bool {
		// The socket never blocks, so the scheduler need not know of the call, and no signal interrupts it.
		n, _, errno = unix.RawSyscall(unix.SYS_READV, fd, uintptr(unsafe.Pointer(&r.vector[0])), uintptr(len(r.vector)))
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
