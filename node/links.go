package node

import (
	"dfs/blockstore"
	"dfs/internal/net/linkcheck"
)

// linkPeers lists the nodes that a member probes: the other members, and the storage nodes.
func (g *group) linkPeers() (peers []linkcheck.Peer) {
	for _, m := range g.replica.Members() {
		if !m.Self {
			peers = append(peers, linkcheck.Peer{Node: string(m.ID), Address: m.Address})
		}
	}
	g.replica.View(func(s *blockstore.State, _ uint64) {
		for _, n := range s.Pool().Nodes {
			if n.Storage {
				peers = append(peers, linkcheck.Peer{Node: n.ID, Address: n.Address, Storage: true})
			}
		}
	})
	return peers
}

// linkPeers lists the nodes that a storage node probes, which are the members.
func (s *Storage) linkPeers() (peers []linkcheck.Peer) {
	for _, m := range s.peers.Members() {
		peers = append(peers, linkcheck.Peer{Node: string(m.Node), Address: m.Address})
	}
	return peers
}
