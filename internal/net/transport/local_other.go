//go:build !linux

package transport

import (
	"net"
	"syscall"
)

func peerProcess(*net.UnixConn) process { return process{} }

func refuseDescriptors(_, _ string, _ syscall.RawConn) error { return nil }
