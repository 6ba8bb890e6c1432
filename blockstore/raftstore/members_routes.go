package raftstore

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/internal/errors"
	"dfs/internal/mux"
	"dfs/internal/parse"
)

// A member's address is part of the Raft configuration, so changing it takes a leader. When a majority has moved at
// once, the members cannot reach each other and elect none. Routes break that cycle:
//
//  1. The operator gives every node the new addresses (LearnAddress). Each node checks who answers there.
//  2. The nodes dial the new addresses in place of the recorded ones, and elect a leader.
//  3. The leader records the new addresses, one configuration change for each (AddNonvoter).
//
// Raft's safety does not depend on routes. The voters stay the same, and every connection still names the cluster and
// the incarnation that it is meant for. Routes live in memory only.

// routeLifetime is how long a route is used. An abandoned move then no longer hides the recorded address.
const routeLifetime = time.Minute

// routes maps a member's recorded address to its new one. The zero value is empty and ready for use.
type routes struct {
	mu         sync.Mutex
	byRecorded map[raft.ServerAddress]route
}

type route struct {
	address string // host:port
	expires time.Time
}

func (r *routes) set(recorded raft.ServerAddress, address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byRecorded == nil {
		r.byRecorded = make(map[raft.ServerAddress]route)
	}
	r.byRecorded[recorded] = route{address: address, expires: time.Now().Add(routeLifetime)}
}

// lookup returns the new host:port of the member with that recorded address, or "".
func (r *routes) lookup(recorded raft.ServerAddress) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if found := r.byRecorded[recorded]; time.Now().Before(found.expires) {
		return found.address
	}
	delete(r.byRecorded, recorded)
	return ""
}

// dialMember is mux.DialRaft or mux.DialAppend.
type dialMember = func(ctx context.Context, dial mux.Dialer, addr string, id mux.ClusterID, inc uint64) (net.Conn, error)

// redirect makes next follow the routes.
func (r *routes) redirect(next dialMember) dialMember {
	return func(ctx context.Context, dial mux.Dialer, addr string, id mux.ClusterID, inc uint64) (net.Conn, error) {
		if moved := r.lookup(identity.ServerAddress(addr, identity.Incarnation(inc))); moved != "" {
			addr = moved
		}
		return next(ctx, dial, addr, id, inc)
	}
}

// LearnAddress makes this node reach member id at addr for the next minute, or until the leader has recorded a new
// address. It needs no leader and stores nothing. It does nothing if id is this node or no member, or if the node at
// addr is not that member. It fails if nobody answers at addr.
func (n *Node) LearnAddress(ctx context.Context, id blockstore.NodeID, addr string) error {
	member, known := n.otherMember(id)
	if !known {
		return nil
	}
	recorded, inc, _ := identity.Split(string(member.Address))
	if parse.SameAddress(recorded, addr) {
		n.routes.set(member.Address, "")
		return nil
	}
	if err := checkAddress(addr); err != nil {
		return err
	}
	c, err := n.discovery.Probe(ctx, addr)
	if err != nil {
		return errors.New(errors.KindOf(err), "node %s cannot reach node %s at %s: %w", n.opts.ID, id, addr, err)
	}
	if c.Node == id && c.Incarnation == inc && c.Cluster == n.ClusterID() {
		n.routes.set(member.Address, addr)
	}
	return nil
}

// otherMember returns the server of member id, unless that member is this node.
func (n *Node) otherMember(id blockstore.NodeID) (raft.Server, bool) {
	server, err := n.find(id)
	return server, err == nil && id != n.opts.ID
}
