package transport

import (
	"context"
	stderrors "errors"
	"net"
	"net/netip"
	"slices"
	"strings"
)

var errNotDisplaced = stderrors.New("the dial of the name covers this address")

// dialVerified connects to addr. If that fails or is late, it also tries the address at which that name last passed TLS.
// A captive portal's name server replaces every address with its own.
//
// The name comes first, because its old address may belong to another node by now.
func (r *resolver) dialVerified(ctx context.Context, addr string,
	connect func(ctx context.Context, addr string) (*Conn, error)) (*Conn, error) {
	host, port, _ := net.SplitHostPort(addr) // connect reports a bad address
	name := strings.ToLower(host)
	fallbacks := r.fallbacks(name)
	conn, err := race[*Conn]{
		attempts: 1 + len(fallbacks),
		stagger:  nextAddressAfter,
		try: func(ctx context.Context, i int) (*Conn, error) {
			if i == 0 {
				return connect(ctx, addr)
			}
			if ip := fallbacks[i-1]; r.isDisplaced(name, ip) {
				return connect(ctx, net.JoinHostPort(ip.String(), port))
			}
			return nil, errNotDisplaced
		},
		discard: func(c *Conn) { _ = c.Close() },
	}.run(ctx)
	if err == nil {
		r.noteVerified(name, conn.RemoteAddr())
	}
	return conn, err
}

// fallbacks returns the verified addresses of a name. Until it has any, it adopts the stored ones.
func (r *resolver) fallbacks(name string) []netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.verified[name] == nil && r.stored[name] != nil {
		r.verified.put(name, r.stored[name])
	}
	return r.verified[name]
}

// isDisplaced reports whether a lookup has given name other addresses than ip.
func (r *resolver) isDisplaced(name string, ip netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.good[name] != nil && !slices.Contains(r.good[name], ip)
}

func (r *resolver) noteVerified(name string, peer net.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if tcp, ok := peer.(*net.TCPAddr); ok && r.good[name] != nil {
		r.verified.put(name, []netip.Addr{tcp.AddrPort().Addr().Unmap()})
	}
}

// worthStoring returns a lookup's result, unless that would displace all verified addresses of the name.
func (r *resolver) worthStoring(name string, fresh []netip.Addr) []netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	verified := r.verified[name]
	if verified == nil || slices.ContainsFunc(verified, func(ip netip.Addr) bool { return slices.Contains(fresh, ip) }) {
		return fresh
	}
	return verified
}
