//go:build !linux

package transport

import "net"

func peerProcess(*net.UnixConn) process { return process{} }
