package fuse

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/base/retry"
)

// Every sync(2) and suspend of the machine waits for a mount that receives SYNCFS, and umount(2) waits where no signal
// reaches it. A process that is stopped or has deadlocked cannot end those waits. So it sends heartbeats to its guard.
// If they stop while a request waits, the guard first continues the process, and later aborts the connection.
//
// The kernel's own request_timeout does not help, because it would also abort at a long wait for a file lock.

const (
	// hangTick is the time between two looks of the guard. The guard counts looks, so a sleep of the machine is only one.
	hangTick = time.Second
	// continueAfter and abortAfter are numbers of looks. The abort comes before systemd gives up on an unmount, at 90 s.
	continueAfter, abortAfter = 30, 60

	waitingFD   = 4 // the guard's descriptor of the connection's count of waiting requests
	heartbeatFD = 5 // the guard's end of the socket pair. It sends one byte before it aborts the connection
)

// heartbeat is the mount's end of the socket pair.
type heartbeat struct{ socket *os.File }

// newHeartbeat also returns the guard's files, from waitingFD on. The caller closes them.
func newHeartbeat(connection int) (*heartbeat, []*os.File, error) {
	waiting, err := openControlFile(connection, "waiting", os.O_RDONLY)
	if err != nil {
		return nil, nil, err
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		_ = waiting.Close()
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	own, guards := os.NewFile(uintptr(pair[0]), "heartbeat"), os.NewFile(uintptr(pair[1]), "heartbeat")
	return &heartbeat{own}, []*os.File{waiting, guards}, nil
}

// run beats until ctx ends, but only while the watcher of c runs. That watcher takes the locks that every request needs.
// It reports whether the guard has aborted the connection.
func (h *heartbeat) run(ctx context.Context, c *conn) (wasAborted bool) {
	defer h.socket.Close()
	for retry.Sleep(ctx, watchTick) == nil {
		if _, isStalled := c.slept(); !isStalled {
			sendByte(int(h.socket.Fd()))
		}
	}
	return receiveBytes(int(h.socket.Fd()))
}

// sendByte never waits. It fails only if the peer has ended, or has many bytes left to read.
func sendByte(socket int) { _ = unix.Send(socket, []byte{0}, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL) }

// receiveBytes empties a socket, and reports whether it had anything.
func receiveBytes(socket int) bool {
	n, _, err := unix.Recvfrom(socket, make([]byte, 4096), unix.MSG_DONTWAIT)
	return err == nil && n > 0
}

// abortWhenHung is the guard's side. It returns after an abort.
func abortWhenHung(control *os.File, tick time.Duration, log *slog.Logger) {
	for silent := 0; silent < abortAfter; {
		time.Sleep(tick)
		silent++
		if receiveBytes(heartbeatFD) || !requestsWait() {
			silent = 0
		}
		if silent == continueAfter {
			log.Warn("programs wait for the mount's process, which does not answer: it is continued, in case it was stopped")
			_ = syscall.Kill(os.Getppid(), syscall.SIGCONT) // the abort follows if that does not help
		}
	}
	log.Error("the mount's process hangs: the connection is aborted, so that programs and sync(2) go on; " +
		"unless that process ends by itself, kill it and mount again")
	sendByte(heartbeatFD)
	if err := abortBy(control); err != nil {
		log.Error("the connection cannot be aborted: umount -f ends those who wait", "error", err)
	}
}

func requestsWait() bool {
	count, err := os.ReadFile(fmt.Sprint("/proc/self/fd/", waitingFD)) // the file cannot seek, so it is opened again
	return err == nil && len(count) > 0 && string(count) != "0\n"
}
