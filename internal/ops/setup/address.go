package setup

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/net/transport"
)

// addresses says where a node listens, and where the others reach it.
type addresses struct{ listen, advertise string }

// chooseAddresses completes what the user gave. members lists nodes that the new one must work with.
//
// By default a node listens on every interface, which works even if it starts before the network. It advertises the
// address from which it reaches the members, or else that of the default route.
func chooseAddresses(ctx context.Context, listen, advertise string, members []string) (a addresses, err error) {
	port := parse.DefaultPort
	if advertise != "" {
		if a.advertise, err = parse.Address(advertise); err != nil {
			return a, errors.New(errors.KindInvalid, "--advertise: %w", err)
		}
		_, port = parse.HostPort(a.advertise)
	}
	if a.listen, err = parse.ListenAddress(cmp.Or(listen, ":"+port)); err != nil {
		return a, errors.New(errors.KindInvalid, "--listen: %w", err)
	}
	host, port := parse.HostPort(a.listen)
	if _, err := parse.Address("host:" + port); err != nil {
		return a, errors.New(errors.KindInvalid, "--listen %s has no port from 1 to 65535; want host:port, such as 10.0.0.1:7470", listen)
	}
	source := sourceToward(ctx, members)
	switch {
	case a.advertise != "":
	case !parse.IsWildcard(host):
		a.advertise = a.listen
	case source.IsValid():
		a.advertise = net.JoinHostPort(source.String(), port)
	default:
		ip, err := MainAddress()
		if err != nil {
			return a, err
		}
		a.advertise = net.JoinHostPort(ip.String(), port)
	}
	if listen == "" && parse.IsLoopback(parse.Host(a.advertise)) {
		a.listen = a.advertise
	}
	return a, a.check(ctx, source)
}

// check refuses addresses at which the members could not reach the node. source is the result of sourceToward.
func (a addresses) check(ctx context.Context, source netip.Addr) error {
	if host, _ := parse.HostPort(a.advertise); parse.IsWildcard(host) {
		return errors.New(errors.KindInvalid, "--advertise %s stands for every interface: give one address of this machine", a.advertise)
	}
	if host, port := parse.HostPort(a.listen); !parse.IsWildcard(host) && !parse.IsLoopback(host) {
		if ips, err := transport.Resolve(ctx, host); err == nil && transport.ListenIP(ips).IsLoopback() {
			return errors.New(errors.KindInvalid, "--listen %s would accept connections from this machine only, because %q resolves "+
				"to %s here: give --advertise %s:%s in its place", a.listen, host, transport.ListenIP(ips), host, port)
		}
	}
	if parse.IsLoopback(parse.Host(a.advertise)) && source.IsValid() && !source.IsLoopback() {
		return errors.New(errors.KindInvalid, "the cluster's nodes cannot reach the loopback address %s: "+
			"leave out --listen, or give --listen %s", a.advertise, source)
	}
	return nil
}

// checkAdvertised refuses a name that dfs cannot resolve, and an IP address that this machine will lose.
func (a addresses) checkAdvertised(ctx context.Context) error {
	host := parse.Host(a.advertise)
	if ip, err := netip.ParseAddr(host); err == nil && stableAddress(ip) != ip {
		return errors.New(errors.KindInvalid, "%s is a temporary address, which this machine will lose: "+
			"give its stable address %s", ip, stableAddress(ip))
	}
	if _, err := transport.Resolve(ctx, host); err != nil {
		return errors.New(errors.KindOf(err), "cannot advertise %s: %w", a.advertise, err)
	}
	return nil
}

// checkFree fails if the node could not open its port.
func (a addresses) checkFree() error {
	l, err := transport.Listen(a.listen)
	if err != nil {
		return errors.New(errors.KindOf(err), "%w (--listen chooses another address)", err)
	}
	return l.Close()
}

// sourceToward returns this machine's stable address on the route to the first of members that has one.
// It sends nothing.
func sourceToward(ctx context.Context, members []string) netip.Addr {
	for _, member := range members {
		host, port := parse.HostPort(member)
		ips, err := transport.Resolve(ctx, host)
		if err != nil {
			continue
		}
		conn, err := new(net.Dialer).DialContext(ctx, "udp", net.JoinHostPort(transport.ListenIP(ips).String(), port))
		if err != nil {
			continue
		}
		local, err := netip.ParseAddrPort(conn.LocalAddr().String())
		_ = conn.Close() // nothing was written
		if err == nil {
			return stableAddress(local.Addr().Unmap())
		}
	}
	return netip.Addr{}
}

// candidate is an address of a network interface that is up.
type candidate struct {
	device string
	ip     netip.Addr
}

// MainAddress returns the address at which other machines most likely reach this one.
func MainAddress() (netip.Addr, error) {
	devices, err := net.Interfaces()
	if err != nil {
		return netip.Addr{}, errors.New(errors.KindIO, "listing the network interfaces: %w; give --listen ADDRESS", err)
	}
	var candidates []candidate
	for _, device := range devices {
		addrs, _ := device.Addrs() // an interface that has vanished has none
		for _, addr := range addrs {
			if prefix, err := netip.ParsePrefix(addr.String()); err == nil && device.Flags&net.FlagRunning != 0 {
				candidates = append(candidates, candidate{device.Name, stableAddress(prefix.Addr())})
			}
		}
	}
	routes, _ := os.ReadFile("/proc/net/route") // without it no interface is preferred
	return bestAddress(candidates, defaultRouteDevice(string(routes)))
}

// bestAddress prefers IPv4 on the routed device, then IPv6 there, then the same on other devices.
func bestAddress(candidates []candidate, routed string) (netip.Addr, error) {
	candidates = slices.DeleteFunc(candidates, func(c candidate) bool { return !c.ip.IsGlobalUnicast() })
	if len(candidates) == 0 {
		return netip.Addr{}, errors.New(errors.KindInvalid, "this machine has no address that others can reach: "+
			"connect it to a network, or give --listen 127.0.0.1 for a cluster on this machine alone")
	}
	rank := func(c candidate) (n int) {
		if c.device != routed {
			n += 2
		}
		if !c.ip.Is4() {
			n++
		}
		return n
	}
	return slices.MinFunc(candidates, func(a, b candidate) int { return rank(a) - rank(b) }).ip, nil
}

// defaultRouteDevice reads /proc/net/route, which lists the routes to one destination by rising metric.
func defaultRouteDevice(table string) string {
	const device, mask = 0, 7
	for line := range strings.Lines(table) {
		if fields := strings.Fields(line); len(fields) > mask && fields[mask] == "00000000" {
			return fields[device]
		}
	}
	return ""
}
