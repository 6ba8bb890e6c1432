package transport

import (
	"cmp"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	lendingPipeBytes = 1 << 20
	// packetBytesMin tells an empty send queue from one with a packet. SIOCOUTQ reports more than this for any packet,
	// and may still report 1 just after the last one was read.
	packetBytesMin = 256
)

// mayVmsplice is false under a seccomp filter such as Podman's.
var mayVmsplice = sync.OnceValue(func() bool {
	_, err := unix.Vmsplice(-1, make([]unix.Iovec, 1), 0)
	return err == nil || err == unix.EBADF
})

// CanLend reports whether conn leads to a process on this machine that may see this process's memory anyway. A reader
// can keep lent pages with splice(2), and so watch what they hold later.
func CanLend(conn net.Conn) bool {
	socket, isLocal := Unwrap(conn).(*localConn)
	return isLocal && (socket.peer.uid == 0 || int(socket.peer.uid) == os.Geteuid()) && mayVmsplice()
}

// Lend is WriteBuffers without a copy, for a conn that CanLend. It returns once the peer has read the bytes. After an
// error the peer may still read them, so the caller must not reuse their memory. That memory is not in Go's heap.
func Lend(conn net.Conn, buffers net.Buffers) (int64, error) {
	socket, err := Unwrap(conn).(*localConn).SyscallConn()
	if err != nil {
		return 0, err
	}
	var pipe [2]int
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC|unix.O_NONBLOCK); err != nil {
		return WriteBuffers(conn, buffers) // the process is out of descriptors
	}
	defer unix.Close(pipe[0])
	defer unix.Close(pipe[1])
	_, _ = unix.FcntlInt(uintptr(pipe[0]), unix.F_SETPIPE_SZ, lendingPipeBytes) // a small pipe only takes more calls
	l := loan{pipe: pipe, rest: buffers}
	var failure error
	err = socket.Write(func(fd uintptr) bool {
		failure = l.advance(fd)
		return failure != unix.EAGAIN
	})
	return l.sent, cmp.Or(err, os.NewSyscallError("splice", failure))
}

// loan passes references to pages through a pipe into a socket. None of its system calls blocks.
type loan struct {
	pipe   [2]int
	rest   [][]byte
	inPipe uintptr // bytes
	sent   int64
}

// advance returns EAGAIN until the peer has read everything.
func (l *loan) advance(socket uintptr) error {
	for len(l.rest) > 0 || l.inPipe > 0 {
		if l.inPipe == 0 {
			next := unix.Iovec{Base: &l.rest[0][0]}
			next.SetLen(len(l.rest[0]))
			n, _, errno := syscall.RawSyscall6(unix.SYS_VMSPLICE, uintptr(l.pipe[1]), uintptr(unsafe.Pointer(&next)), 1, 0, 0, 0)
			if errno != 0 {
				return errno
			}
			l.inPipe = n
			l.rest = Advance(l.rest, int(n))
		}
		n, _, errno := syscall.RawSyscall6(unix.SYS_SPLICE, uintptr(l.pipe[0]), 0, socket, 0, l.inPipe, unix.SPLICE_F_NONBLOCK)
		if errno != 0 {
			return errno
		}
		l.inPipe -= n
		l.sent += int64(n)
	}
	unread, err := unix.IoctlGetInt(int(socket), unix.SIOCOUTQ)
	if unread >= packetBytesMin {
		return unix.EAGAIN
	}
	return err
}
