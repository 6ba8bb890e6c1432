package harness

import (
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"dfs/tests/support/machine"
)

// Aligned returns n bytes that begin at a page, as O_DIRECT wants them, for as long as the process lives.
func Aligned(n int) []byte {
	b, err := unix.Mmap(-1, 0, n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		panic(err)
	}
	return b
}

// iocb and ioEvent are those of Linux's aio_abi.h, on a little-endian machine.
type iocb struct {
	_      uint64 // data
	_, _   uint32 // key, flags
	opcode uint16
	_      int16 // priority
	fd     uint32
	buf    uint64
	length uint64
	offset int64
	_      uint64
	_, _   uint32
}

type ioEvent struct {
	data, obj uint64
	res, res2 int64
}

// AIO is a context of asynchronous I/O, as libaio has them, with one operation at a time.
type AIO struct{ ctx uintptr }

// NewAIO returns a context that ends with the test. Where the kernel gives none, the test is skipped.
func NewAIO(t testing.TB) *AIO {
	a := &AIO{}
	if _, _, no := unix.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&a.ctx)), 0); no != 0 {
		machine.LeaveOut(t, "needs asynchronous I/O (io_setup: "+no.Error()+")")
	}
	t.Cleanup(func() { _, _, _ = unix.Syscall(unix.SYS_IO_DESTROY, a.ctx, 0, 0) })
	return a
}

// Write writes buf, which the garbage collector must not know (Aligned), and waits until that is done.
func (a *AIO) Write(fd int, buf []byte, off int64) (int64, error) {
	const pwrite = 1
	cb := &iocb{opcode: pwrite, fd: uint32(fd), buf: uint64(uintptr(unsafe.Pointer(&buf[0]))), length: uint64(len(buf)), offset: off}
	list := [1]*iocb{cb}
	if _, _, no := unix.Syscall(unix.SYS_IO_SUBMIT, a.ctx, 1, uintptr(unsafe.Pointer(&list))); no != 0 {
		return 0, no
	}
	var ev ioEvent
	for {
		_, _, no := unix.Syscall6(unix.SYS_IO_GETEVENTS, a.ctx, 1, 1, uintptr(unsafe.Pointer(&ev)), 0, 0)
		if no == 0 {
			break
		} else if no != unix.EINTR {
			return 0, no
		}
	}
	if ev.res < 0 {
		return 0, unix.Errno(-ev.res)
	}
	return ev.res, nil
}
