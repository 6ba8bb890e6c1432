package transport

import (
	"context"
	"net"
	"net/netip"
)

// OpenSocket opens a TCP connection to a port of one IP address.
type OpenSocket func(ctx context.Context, ip netip.Addr, port string) (net.Conn, error)

type openSocketKey struct{}

// WithSockets returns a context under which Dial gets its sockets from open. That works through every dialer which is
// built on Dial, such as those with TLS. For a name with several addresses, calls of open may overlap.
func WithSockets(ctx context.Context, open OpenSocket) context.Context {
	return context.WithValue(ctx, openSocketKey{}, open)
}
