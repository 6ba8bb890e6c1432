package linkcheck

import (
	"net/netip"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// limitSegments sets a socket's MSS. The SYN announces it, so it holds for both directions.
func limitSegments(fd uintptr, bytes int) {
	// After a failure, small packets fare like large ones, and a probe concludes nothing.
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, bytes)
}

// socketsTo lists this process's connections with another machine, whichever side and layer has opened them. It only
// queries the descriptors, so it does no harm to one that is closed or reused meanwhile.
func socketsTo(ip netip.Addr) (open []socket) {
	ip = ip.WithZone("").Unmap()
	entries, _ := os.ReadDir("/proc/self/fd") // without /proc, Blocked appears as Silent
	for _, entry := range entries {
		fd, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		remote := endOf(fd, unix.Getpeername)
		if remote.Addr() != ip || endOf(fd, unix.Getsockname).Addr() == ip {
			continue
		}
		info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil && info.State == unix.BPF_TCP_ESTABLISHED {
			open = append(open, socket{
				remotePort: int(remote.Port()),
				silence:    time.Duration(info.Last_data_recv) * time.Millisecond,
				roundTrip:  time.Duration(info.Rtt) * time.Microsecond,
			})
		}
	}
	return open
}

// endOf returns one end of a connection, or the zero value if fd is no IP socket.
func endOf(fd int, query func(int) (unix.Sockaddr, error)) netip.AddrPort {
	address, _ := query(fd)
	switch a := address.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port))
	}
	return netip.AddrPort{}
}
