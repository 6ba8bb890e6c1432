package transport

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// peerProcess returns the process that has connected the other end, or that has begun to listen there. Its pid is 0
// if that process lies outside this PID namespace.
func peerProcess(socket *net.UnixConn) (p process) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return p
	}
	_ = raw.Control(func(fd uintptr) { // it fails only for a closed socket
		if cred, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			p = process{uint32(cred.Pid), cred.Uid}
		}
	})
	return p
}

// refuseDescriptors has no effect before Linux 6.16.
func refuseDescriptors(_, _ string, raw syscall.RawConn) error {
	return raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PASSRIGHTS, 0) })
}
