package raftstore

import (
	"context"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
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

// LearnAddress makes this node reach member id at addr for the next minute, or until the leader has recorded a new
// address. It needs no leader and stores nothing. It does nothing if id is this node or no member, or if the node at
// addr is not that member. It fails if nobody answers at addr.
func (ms *membership) LearnAddress(ctx context.Context, id blockstore.NodeID, addr string) error {
	member, known := ms.otherMember(id)
	if !known {
		return nil
	}
	recorded, inc, _ := identity.Split(string(member.Address))
	if parse.SameAddress(recorded, addr) {
		ms.view.routes.Set(member.Address, "")
		return nil
	}
	if err := checkAddress(addr); err != nil {
		return err
	}
	c, err := ms.discovery.Probe(ctx, addr)
	if err != nil {
		return errors.New(errors.KindOf(err), "node %s cannot reach node %s at %s: %w", ms.view.id, id, addr, err)
	}
	if c.Node == id && c.Incarnation == inc && c.Cluster == ms.view.self.Cluster() {
		ms.view.routes.Set(member.Address, addr)
	}
	return nil
}

// otherMember returns the server of member id, unless that member is this node.
func (ms *membership) otherMember(id blockstore.NodeID) (raft.Server, bool) {
	server, err := ms.view.find(id)
	return server, err == nil && id != ms.view.id
}
