package linkcheck

import (
	"context"
	"net"
	"net/netip"
	"syscall"

	"dfs/internal/net/transport"
)

// Sizes of IP packets.
const (
	smallPacketBytes    = 576 // every IPv4 host must accept these
	ethernetPacketBytes = 1500
	fullSize            = 0 // whatever the interface allows

	headerBytesIPv4, headerBytesIPv6 = 40, 60 // of IP and TCP
)

// usualMTUs are tried once small packets have passed. 1280 is the least that IPv6 allows, and a tunnel within such a
// link has less. 1400 fits through PPPoE and the usual VPNs.
var usualMTUs = []int{1000, 1200, 1280, 1400, ethernetPacketBytes}

// InSmallPackets returns a dialer whose connections work in spite of a wrong MTU. A nil dial is transport.Dial.
func InSmallPackets(dial transport.DialFunc) transport.DialFunc {
	if dial == nil {
		dial = transport.Dial
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return dial(transport.WithSockets(ctx, packetsOf(smallPacketBytes)), addr)
	}
}

// packetsOf opens sockets whose packets have at most that size. Those on loopback have no limit.
func packetsOf(packetBytes int) transport.OpenSocket {
	return func(ctx context.Context, ip netip.Addr, port string) (net.Conn, error) {
		headerBytes := headerBytesIPv6
		if ip.Unmap().Is4() {
			headerBytes = headerBytesIPv4
		}
		var dialer net.Dialer
		if packetBytes != fullSize && !ip.IsLoopback() {
			dialer.Control = func(_, _ string, raw syscall.RawConn) error {
				return raw.Control(func(fd uintptr) { limitSegments(fd, packetBytes-headerBytes) })
			}
		}
		return dialer.DialContext(ctx, "tcp", net.JoinHostPort(ip.String(), port))
	}
}

// interfaceOf returns the interface that has the local address of conn, or the zero value.
func interfaceOf(conn net.Conn) net.Interface {
	local, isTCP := conn.LocalAddr().(*net.TCPAddr)
	if !isTCP {
		return net.Interface{}
	}
	all, _ := net.Interfaces()
	for _, candidate := range all {
		addresses, _ := candidate.Addrs()
		for _, address := range addresses {
			if subnet, ok := address.(*net.IPNet); ok && subnet.IP.Equal(local.IP) {
				return candidate
			}
		}
	}
	return net.Interface{}
}
