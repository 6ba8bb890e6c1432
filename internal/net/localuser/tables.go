package localuser

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// The columns of /proc/net/tcp.
const localColumn, remoteColumn, uidColumn, inodeColumn = 1, 2, 7, 9

// searchTables is peerUID through the tables in /proc/net, which list all sockets and so are slow.
func searchTables(peer, local netip.AddrPort) (uint32, error) {
	for _, table := range []string{"tcp", "tcp6"} { // a socket of IPv6 may have a mapped address of IPv4
		text, err := os.ReadFile("/proc/thread-self/net/" + table)
		if err != nil && table == "tcp" {
			return 0, fmt.Errorf("sock_diag does not know the socket (run modprobe tcp_diag), and %w", err)
		}
		from, to := tableAddress(peer, table), tableAddress(local, table)
		for line := range strings.Lines(string(text)) {
			columns := strings.Fields(line)
			isOpen := len(columns) > inodeColumn && columns[inodeColumn] != "0" // a closed socket shows root
			if isOpen && columns[localColumn] == from && columns[remoteColumn] == to {
				uid, err := strconv.ParseUint(columns[uidColumn], 10, 32)
				return uint32(uid), err
			}
		}
	}
	return 0, os.ErrNotExist
}

// tableAddress writes an address as a table does: in words of 32 bits, in this machine's byte order.
func tableAddress(a netip.AddrPort, table string) string {
	ip := a.Addr().Unmap().AsSlice()
	if table == "tcp6" {
		ip = new(a.Addr().As16())[:]
	}
	var text []byte
	for word := range slices.Chunk(ip, 4) {
		text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(word))
	}
	return fmt.Sprintf("%s:%04X", text, a.Port())
}
