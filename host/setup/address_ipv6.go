package setup

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// The flags of an IPv6 address, from linux/if_addr.h.
const (
	flagTemporary  = 0x01 // a privacy address of RFC 8981, which changes daily and at each boot
	flagDuplicate  = 0x08 // another machine has it
	flagDeprecated = 0x20 // its lifetime is running out, as after a change of the prefix
)

// ipv6Address is an IPv6 address of this machine.
type ipv6Address struct {
	prefix netip.Prefix
	device string
	flags  uint32
}

func (a ipv6Address) isStable() bool {
	return a.prefix.Addr().IsGlobalUnicast() && a.flags&(flagTemporary|flagDuplicate|flagDeprecated) == 0
}

// stableAddress returns ip, unless this machine will lose that address and has a stable one on the same interface.
// The kernel lists a temporary address first, and prefers it as the source of a connection.
func stableAddress(ip netip.Addr) netip.Addr {
	table, _ := os.ReadFile("/proc/net/if_inet6") // it is missing without IPv6
	return stableAmong(parseIPv6Addresses(string(table)), ip)
}

// stableAmong is stableAddress for the given addresses. It prefers the subnet of ip.
func stableAmong(own []ipv6Address, ip netip.Addr) netip.Addr {
	i := slices.IndexFunc(own, func(a ipv6Address) bool { return a.prefix.Addr() == ip })
	if i < 0 || !ip.IsGlobalUnicast() || own[i].isStable() {
		return ip
	}
	best := ip
	for _, a := range own {
		switch {
		case a.device != own[i].device || !a.isStable():
		case own[i].prefix.Contains(a.prefix.Addr()):
			return a.prefix.Addr()
		case best == ip:
			best = a.prefix.Addr()
		}
	}
	return best
}

// parseIPv6Addresses reads /proc/net/if_inet6.
func parseIPv6Addresses(table string) (own []ipv6Address) {
	for line := range strings.Lines(table) {
		var a ipv6Address
		var bytes []byte
		var index, bits, scope int
		_, err := fmt.Sscanf(line, "%x %x %x %x %x %s", &bytes, &index, &bits, &scope, &a.flags, &a.device)
		if ip, ok := netip.AddrFromSlice(bytes); ok && err == nil {
			a.prefix = netip.PrefixFrom(ip, bits)
			own = append(own, a)
		}
	}
	return own
}
