// Package identity knows who a node is and which cluster it belongs to. It owns node.json (Record, Self), the card
// with which nodes introduce themselves, the founding and joining of a cluster (Discovery), and a recovery's record.
//
// # Contract
//
// A data directory gets a random incarnation when it is created. Raft knows a member by node id and incarnation, and
// every Raft connection names the incarnation that it is meant for. A node whose disk was emptied is therefore a
// stranger to its old cluster: it receives no entries, and cannot vote or acknowledge under its old id.
//
// The cluster id is a hash of the founders' ids, addresses and incarnations. A directory is bound to its cluster
// before raft runs, and only a recovery binds it to another. Every change of the file is atomic and durable.
package identity
