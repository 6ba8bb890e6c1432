package cluster

import "golang.org/x/sys/unix"

func setUserTimeout(fd uintptr) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(pingWait.Milliseconds()))
}
