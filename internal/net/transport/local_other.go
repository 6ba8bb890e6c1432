//go:build !linux

package transport

import (
	"net"
	"syscall"
)

func peerProcess(*net.UnixConn) process { return process{} }

func refuseDescriptors(_, _ string, _ syscall.RawConn) error { return nil }

// CanLend reports false, because only Linux has local sockets.
func CanLend(net.Conn) bool { return false }

// Lend is never called on this platform.
func Lend(net.Conn, net.Buffers) (int64, error) { return 0, syscall.ENOSYS }
