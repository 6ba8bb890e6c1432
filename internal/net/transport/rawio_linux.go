//go:build !race

package transport

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// rawIO returns a reader and writer of conn that does not announce its system calls to the Go scheduler.
//
// A socket never blocks, but a large transfer takes long enough for the scheduler to hand the processor to another
// thread. An announced call also wakes the monitor thread (runtime.sysmon), which then polls every 20 µs.
func rawIO(conn net.Conn) io.ReadWriter {
	if socket, ok := conn.(syscall.Conn); ok {
		if fd, err := socket.SyscallConn(); err == nil {
			return rawSocket{conn, fd}
		}
	}
	return conn
}

// rawSocket returns the same errors as its conn.
type rawSocket struct {
	conn net.Conn
	fd   syscall.RawConn
}

func (s rawSocket) Read(p []byte) (n int, err error) {
	if len(p) == 0 {
		return 0, nil
	}
	var errno syscall.Errno
	err = s.fd.Read(func(fd uintptr) bool {
		n, errno = transfer(syscall.SYS_READ, fd, p)
		return errno != syscall.EAGAIN
	})
	if err = s.failure("read", err, errno); err == nil && n == 0 {
		return 0, io.EOF
	}
	return n, err
}

func (s rawSocket) Write(p []byte) (written int, err error) {
	var errno syscall.Errno
	err = s.fd.Write(func(fd uintptr) bool {
		for errno = 0; errno == 0 && written < len(p); {
			var n int
			n, errno = transfer(syscall.SYS_WRITE, fd, p[written:])
			written += n
		}
		return errno != syscall.EAGAIN
	})
	return written, s.failure("write", err, errno)
}

// transfer makes one read(2) or write(2). p is not empty.
func transfer(call, fd uintptr, p []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))
		switch errno {
		case 0:
			return int(n), 0
		case syscall.EINTR:
		default:
			return 0, errno
		}
	}
}

// failure returns the error of the wait for the socket, or else that of the system call.
func (s rawSocket) failure(op string, waitErr error, errno syscall.Errno) error {
	if failed, ok := waitErr.(*net.OpError); ok {
		failed.Op = op
	}
	if waitErr != nil || errno == 0 {
		return waitErr
	}
	return &net.OpError{Op: op, Net: s.conn.LocalAddr().Network(), Source: s.conn.LocalAddr(), Addr: s.conn.RemoteAddr(),
		Err: os.NewSyscallError(op, errno)}
}
