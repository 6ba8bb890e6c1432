// Package membership names nodes and their leader, for the network code below the layers. Package blockstore exports
// these types as aliases.
package membership

// NodeID names a node of the cluster ("a", "n1" …), as given at its first start.
type NodeID string

// Leadership is what a node knows of the group's leader.
type Leadership struct {
	Leader  NodeID // "" if unknown
	Address string // its host:port, "" if unknown
	Self    bool   // this node is the leader
	Term    uint64 // this node's current term
}
