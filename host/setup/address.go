package setup

import (
	"cmp"
	"context"
	"net"
	"net/netip"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/net/transport"
)

// addresses says where a node listens, and where the others reach it.
type addresses struct{ listen, advertise string }

// chooseAddresses completes what the user gave. members lists nodes that the new one must work with.
//
// By default a node listens on every interface, which works even if it starts before the network. It advertises the
// address from which it reaches the members, or else its MainAddress.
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

// AddressToAdvertise returns the address that Init or Join would give a new node now. members are those of Join's token.
func AddressToAdvertise(ctx context.Context, opt NodeOptions, members []string) (string, error) {
	a, err := chooseAddresses(ctx, opt.Listen, opt.Advertise, members)
	if err != nil {
		return "", err
	}
	return a.advertise, a.checkAdvertised(ctx)
}

// InterfaceOf names this machine's interface with the IP address of host:port, if there is one.
// isOffLAN is set for a tunnel, and for a bridge such as docker0.
func InterfaceOf(address string) (name string, isOffLAN bool) {
	ip, _ := netip.ParseAddr(parse.Host(address)) // a host name matches none
	own, _ := listOwnAddresses()                  // none after an error
	return own.find(ip).device, own.isOffLAN(ip)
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
// It sends nothing. If a VPN has taken over the route to a member on the LAN, it returns the address on that LAN.
func sourceToward(ctx context.Context, members []string) netip.Addr {
	own, _ := listOwnAddresses() // after an error the route alone decides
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
		if err != nil {
			continue
		}
		source := stableAddress(local.Addr().Unmap())
		if own.isOffLAN(source) {
			return cmp.Or(own.beside(transport.ListenIP(ips)), source)
		}
		return source
	}
	return netip.Addr{}
}
