//go:build !linux

package transport

import (
	"net"
	"time"
)

// TCPStateOf reports false on this system, so time-outs are fixed.
func TCPStateOf(net.Conn) (TCPState, bool) { return TCPState{}, false }

// SetUserTimeout does nothing on this system.
func SetUserTimeout(net.Conn, time.Duration) {}

// RetransmitSteadily does nothing on this system.
func RetransmitSteadily(net.Conn) {}

// LimitUnsent does nothing on this system.
func LimitUnsent(net.Conn) {}

// PaceFrom does nothing on this system.
func PaceFrom(net.Conn, time.Duration) {}

// AvoidBBR does nothing on this system.
func AvoidBBR(net.Conn) {}
