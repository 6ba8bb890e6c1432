package linger

import (
	"time"

	"golang.org/x/sys/unix"
)

func pollInput(fd uintptr, limit time.Duration) {
	_, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(limit.Milliseconds()))
}
