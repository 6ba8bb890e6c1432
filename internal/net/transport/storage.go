package transport

import (
	"context"
	"net"

	"dfs/internal/auth/pki"
)

// forDisksKey marks the context of a dial that may reach a storage node.
type forDisksKey struct{}

// ForDisks returns a dialer that accepts storage nodes as well as members. Its connections may carry only calls about
// pool disks and links: a storage node must never be asked who leads, or for a block of the store.
// A nil dial is Dial.
func ForDisks(dial DialFunc) DialFunc {
	if dial == nil {
		return Dial
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return dial(context.WithValue(ctx, forDisksKey{}, true), addr)
	}
}

// mayServe reports whether the dial with that context accepts a peer with that role.
func mayServe(ctx context.Context, role pki.Role) bool {
	return role == pki.RoleNode || role == pki.RoleStorage && ctx.Value(forDisksKey{}) != nil
}
