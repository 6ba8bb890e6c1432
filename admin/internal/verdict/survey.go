package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dfs/blockstore/raftstore"
	"dfs/internal/base/parse"
)

// Reply is what came back from one address: a status or an error.
type Reply struct {
	Address string
	Status  *raftstore.Status
	Err     error
	Locked  bool // Err is the refusal of a member whose store is locked
}

// isFrom reports whether the reply comes from member m's data directory.
func (r Reply) isFrom(m raftstore.Member) bool {
	return r.Status != nil && r.Status.Node == m.ID && r.Status.Incarnation == m.Incarnation
}

// node describes whoever replied, as a node that is no member.
func (r Reply) node() Node {
	if r.Locked {
		return Node{Address: r.Address, State: StateLocked, Error: "its store is locked"}
	}
	if r.Status == nil {
		return Node{Address: r.Address, State: StateSilent, Error: fmt.Sprint(r.Err)}
	}
	return Node{ID: string(r.Status.Node), Address: r.Address, Role: strings.ToLower(r.Status.Role), State: StateOutside,
		Applied: r.Status.AppliedIndex, Details: r.Status, Incarnation: r.Status.Incarnation, ReachedAt: r.Address}
}

// Survey is the replies from all addresses that were asked, sorted by address.
type Survey []Reply

// Complete reports whether a leader has replied, and each of its members at the recorded address.
func (s Survey) Complete() bool {
	leader := s.leader()
	return leader != nil && !slices.ContainsFunc(leader.Members, func(m raftstore.Member) bool {
		return !s.at(m.Address).isFrom(m)
	})
}

// Figures matches the replies with the member list. seeds are the addresses that the client was given.
func (s Survey) Figures(seeds []string) *Figures {
	f := &Figures{Leader: s.leader()}
	members := s.members()
	for _, m := range members {
		f.Members = append(f.Members, s.member(m, members))
	}
	if len(members) > 0 {
		f.Others = s.others(members, f.Members)
	} else {
		for _, addr := range seeds {
			f.Members = append(f.Members, s.at(addr).node())
		}
	}
	slices.SortFunc(f.Members, func(a, b Node) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Address, b.Address))
	})
	hasCertificate := func(n Node) bool { return n.Replies() && !n.Details.CertificateExpires.IsZero() }
	f.Commands = Commands{Seeds: seeds, TLS: slices.ContainsFunc(f.Members, hasCertificate)}
	return f
}

// at returns the reply from addr, or the zero reply.
func (s Survey) at(addr string) Reply {
	if i := slices.IndexFunc(s, func(r Reply) bool { return parse.SameAddress(r.Address, addr) }); i >= 0 {
		return s[i]
	}
	return Reply{}
}

// leader returns the status of the leader of the greatest term, or nil.
func (s Survey) leader() (leader *raftstore.Status) {
	for _, r := range s {
		if r.Status != nil && r.Status.Role == "Leader" && (leader == nil || r.Status.Term > leader.Term) {
			leader = r.Status
		}
	}
	return leader
}

// members returns the leader's member list. Without a leader it returns that of the node with the longest log.
func (s Survey) members() []raftstore.Member {
	if leader := s.leader(); leader != nil {
		return leader.Members
	}
	var best raftstore.Status
	for _, r := range s {
		if r.Status != nil && len(r.Status.Members) > 0 && r.Status.LastLogIndex >= best.LastLogIndex {
			best = *r.Status
		}
	}
	return best.Members
}

// member looks for m at its recorded address, then at all others.
func (s Survey) member(m raftstore.Member, members []raftstore.Member) Node {
	recorded := s.at(m.Address)
	found := recorded
	if i := slices.IndexFunc(s, func(r Reply) bool { return r.isFrom(m) }); i >= 0 && !recorded.isFrom(m) {
		found = s[i]
	}
	var n Node
	switch {
	case found.isFrom(m):
		n = found.node()
		n.State, n.Lag = stateOf(found.Status, s.leader()), lagOf(found.Status, s.leader())
		if !recorded.isFrom(m) && !parse.SameAddress(found.Status.Address, m.Address) {
			n.State, n.MovedTo = StateMoved, found.Status.Address
		}
	case recorded.Status == nil:
		n = recorded.node()
	case slices.ContainsFunc(members, recorded.isFrom):
		n.State, n.Error = StateSilent, fmt.Sprintf("member %s has moved to this address", recorded.Status.Node)
	default:
		n.State = StateLost
		n.Error = fmt.Sprintf("node %s answers at this address, with another data directory", recorded.Status.Node)
	}
	n.ID, n.Address, n.Voter, n.Incarnation = string(m.ID), m.Address, m.Voter, m.Incarnation
	n.IsMember = true
	return n
}

// stateOf compares a member's report with the leader's, which may be nil.
func stateOf(node, leader *raftstore.Status) State {
	switch {
	case node.Failure != "":
		return StateFailed
	case node.CatchUp.Active:
		return StateBehind
	case leader == nil || node.Leader != leader.Node || node.Term != leader.Term:
		return StateDetached
	case !node.Ready || *lagOf(node, leader) > LagMax && !node.Held: // paused for fsck, it still logs and votes
		return StateBehind
	}
	return StateUp
}

func lagOf(node, leader *raftstore.Status) *uint64 {
	if leader == nil {
		return nil
	}
	return new(leader.AppliedIndex - min(node.AppliedIndex, leader.AppliedIndex))
}

// others lists the nodes that replied and are not among nodes. One process may reply at several addresses, but it
// advertises only one.
func (s Survey) others(members []raftstore.Member, nodes Nodes) (others Nodes) {
	for _, r := range s {
		listed := func(n Node) bool {
			return n.Replies() && n.Incarnation == r.Status.Incarnation && n.Details.Address == r.Status.Address
		}
		if r.Status == nil || slices.ContainsFunc(nodes, listed) || slices.ContainsFunc(others, listed) {
			continue
		}
		n := r.node()
		if slices.ContainsFunc(members, r.isFrom) {
			n.State = StateClone
		}
		others = append(others, n)
	}
	return others
}
