package raftnet

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/identity"
	"dfs/internal/net/mux"
)

// RouteLifetime is how long a route is used. An abandoned move then no longer hides the recorded address.
const RouteLifetime = time.Minute

// Routes maps a member's recorded address to its new one. The zero value is empty and ready for use.
type Routes struct {
	mu         sync.Mutex
	byRecorded map[raft.ServerAddress]route
}

type route struct {
	address string // host:port
	expires time.Time
}

// Set routes the member with the recorded address to host:port. An empty address removes the route.
func (r *Routes) Set(recorded raft.ServerAddress, address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byRecorded == nil {
		r.byRecorded = make(map[raft.ServerAddress]route)
	}
	r.byRecorded[recorded] = route{address: address, expires: time.Now().Add(RouteLifetime)}
}

// Lookup returns the new host:port of the member with that recorded address, or "".
func (r *Routes) Lookup(recorded raft.ServerAddress) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if found := r.byRecorded[recorded]; time.Now().Before(found.expires) {
		return found.address
	}
	delete(r.byRecorded, recorded)
	return ""
}

// redirect makes next follow the routes.
func (r *Routes) redirect(next greeter) greeter {
	return func(ctx context.Context, dial mux.Dialer, addr string, id mux.ClusterID, inc uint64) (net.Conn, error) {
		if moved := r.Lookup(identity.ServerAddress(addr, identity.Incarnation(inc))); moved != "" {
			addr = moved
		}
		return next(ctx, dial, addr, id, inc)
	}
}
