// Package membership names nodes and their leader, for the network code below the layers. Package blockstore exports
// NodeID and Leadership as aliases.
package membership

import "time"

// NodeID names a node of the cluster ("a", "n1" …), as given at its first start.
type NodeID string

// Leadership is what a node knows of the group's leader.
type Leadership struct {
	Leader  NodeID // "" if unknown
	Address string // its host:port, "" if unknown
	Self    bool   // this node is the leader
	Term    uint64 // this node's current term
}

// Stored is what the data directory of a stopped node says of that node.
type Stored struct {
	Node        NodeID
	Incarnation string
	Address     string   // as recorded; "" if the node was removed
	OtherVoters []string // at its next start
	Cluster     string   // its id
	LogKind     string
	LastIndex   uint64    // of its log
	Written     time.Time // of the newest log entry; zero if it is unknown
}
