package verdict

import (
	"slices"
	"strings"

	"dfs/blockstore/raftstore"
)

// State is the condition of one node.
type State string

// The states. Package admin documents them.
const (
	StateUp       State = "up"
	StateBehind   State = "behind"
	StateDetached State = "detached"
	StateFailed   State = "failed"
	StateMoved    State = "moved"
	StateLost     State = "lost"
	StateSilent   State = "silent"
	StateLocked   State = "locked"
	StateOutside  State = "outside"
	StateClone    State = "clone"
)

// LagMax is the greatest lag, in log entries, of a member that counts as up.
const LagMax = 1000

// Node is a member, or another node that has replied. admin.Node documents the fields that both have.
type Node struct {
	ID, Address, Role, MovedTo, Error string
	State                             State
	Voter, IsMember                   bool
	Applied                           uint64
	Lag                               *uint64
	Details                           *raftstore.Status

	Incarnation string
	ReachedAt   string // the address at which the node replied
}

// Replies reports whether the node has sent its Details.
func (n Node) Replies() bool { return n.Details != nil }

// Nodes is a list of nodes.
type Nodes []Node

// Find returns the first node that matches, or nil.
func (list Nodes) Find(match func(Node) bool) *Node {
	if i := slices.IndexFunc(list, match); i >= 0 {
		return &list[i]
	}
	return nil
}

// WithID returns the node with that id, or nil.
func (list Nodes) WithID(id string) *Node { return list.Find(func(n Node) bool { return n.ID == id }) }

// Filter returns the nodes that match.
func (list Nodes) Filter(match func(Node) bool) Nodes {
	return slices.DeleteFunc(slices.Clone(list), func(n Node) bool { return !match(n) })
}

// In returns the nodes in that state.
func (list Nodes) In(s State) Nodes { return list.Filter(func(n Node) bool { return n.State == s }) }

// Voters returns the nodes that vote.
func (list Nodes) Voters() Nodes { return list.Filter(func(n Node) bool { return n.Voter }) }

// Replying returns the nodes that reply.
func (list Nodes) Replying() Nodes { return list.Filter(Node.Replies) }

// Absent returns the nodes that do not reply.
func (list Nodes) Absent() Nodes { return list.Filter(func(n Node) bool { return !n.Replies() }) }

// Majority returns how many voters a cluster of these members needs.
func (list Nodes) Majority() int { return len(list.Voters())/2 + 1 }

// Names lists the ids for a message.
func (list Nodes) Names() string {
	var ids []string
	for _, n := range list {
		ids = append(ids, n.ID)
	}
	return strings.Join(ids, ", ")
}
