package setup

import (
	"cmp"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dfs/internal/base/errors"
)

// linkKind ranks a network interface by how likely other machines reach it. The lowest is the best.
type linkKind int

const (
	routedCard    linkKind = iota // a card, or a bridge, bond or VLAN on one, that has a default route
	routedVirtual                 // without hardware, as a container's veth
	card
	virtual
	tunnel      // of a VPN or PPP; its address comes and goes, and the LAN cannot reach it
	innerBridge // it leads only to this machine's containers or guests, as docker0 does
)

// ownAddress is an address of this machine.
type ownAddress struct {
	prefix netip.Prefix
	device string
	kind   linkKind
	// route is the place of the device's default route among all, by metric, or -1. So of two tunnels, one that joins
	// the owner's machines precedes one that leads to the Internet.
	route     int
	isRunning bool
}

// ownAddresses has the best address first.
type ownAddresses []ownAddress

// MainAddress returns the address at which other machines most likely reach this one.
func MainAddress() (netip.Addr, error) {
	own, err := listOwnAddresses()
	if err != nil {
		return netip.Addr{}, errors.New(errors.KindIO, "listing the network interfaces: %w; give --listen ADDRESS", err)
	}
	i := slices.IndexFunc(own, func(a ownAddress) bool { return a.isRunning })
	if i < 0 {
		return netip.Addr{}, errors.New(errors.KindInvalid, "this machine has no address that others can reach: "+
			"connect it to a network, or give --listen 127.0.0.1 for a cluster on this machine alone")
	}
	return stableAddress(own[i].prefix.Addr()), nil
}

// listOwnAddresses leaves out loopback and link-local addresses.
func listOwnAddresses() (own ownAddresses, _ error) {
	devices, err := net.Interfaces()
	routed := defaultRouteDevices()
	for _, device := range devices {
		route := slices.Index(routed, device.Name)
		addrs, _ := device.Addrs() // an interface that has vanished has none
		for _, addr := range addrs {
			if prefix, err := netip.ParsePrefix(addr.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
				own = append(own, ownAddress{prefix: prefix, device: device.Name, kind: kindOf(device, route >= 0),
					route: route, isRunning: device.Flags&net.FlagRunning != 0})
			}
		}
	}
	slices.SortStableFunc(own, func(a, b ownAddress) int {
		ipv4First := cmp.Compare(a.prefix.Addr().BitLen(), b.prefix.Addr().BitLen())
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.route, b.route), ipv4First)
	})
	return own, err
}

func kindOf(device net.Interface, isRouted bool) linkKind {
	dir := filepath.Join("/sys/class/net", device.Name)
	switch isCard := hasHardware(dir); {
	case device.Flags&net.FlagBroadcast == 0, exists(dir + "/tun_flags"): // a tap has broadcasts
		return tunnel
	case isRouted && isCard:
		return routedCard
	case isRouted:
		return routedVirtual
	case isCard:
		return card
	case exists(dir + "/bridge"):
		return innerBridge
	}
	return virtual
}

// hasHardware takes an interface's directory in sysfs, which links to the interfaces that it is built on.
func hasHardware(dir string) bool {
	lower, _ := filepath.Glob(dir + "/lower_*") // none for a name that is no pattern
	return exists(dir+"/device") || slices.ContainsFunc(lower, hasHardware)
}

// defaultRouteDevices reads /proc/net/route, which lists the routes to one destination by rising metric.
func defaultRouteDevices() (devices []string) {
	const device, mask = 0, 7
	table, _ := os.ReadFile("/proc/net/route") // without it no route counts
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > mask && fields[mask] == "00000000" {
			devices = append(devices, fields[device])
		}
	}
	return devices
}

// find returns the zero value for an address of another machine.
func (own ownAddresses) find(ip netip.Addr) ownAddress {
	if i := slices.IndexFunc(own, func(a ownAddress) bool { return a.prefix.Addr() == ip }); i >= 0 {
		return own[i]
	}
	return ownAddress{}
}

// isOffLAN reports whether ip is this machine's address on a tunnel or an inner bridge.
func (own ownAddresses) isOffLAN(ip netip.Addr) bool { return own.find(ip).kind >= tunnel }

// beside returns this machine's best address in the subnet of ip, if it has one.
func (own ownAddresses) beside(ip netip.Addr) netip.Addr {
	if i := slices.IndexFunc(own, func(a ownAddress) bool { return a.prefix.Contains(ip) }); i >= 0 {
		return stableAddress(own[i].prefix.Addr())
	}
	return netip.Addr{}
}
