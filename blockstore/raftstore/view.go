package raftstore

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
)

// clusterView is what this node knows of its cluster without asking anyone. The other parts of Node reach raft
// through it.
type clusterView struct {
	id      blockstore.NodeID
	raft    func() *raft.Raft // returns nil until raft runs
	self    *identity.Self
	applier *applier.Applier
	routes  raftnet.Routes

	// confirmedTerm is the newest term in which this node, as leader, has applied an entry of its own.
	confirmedTerm atomic.Uint64
}

func (v *clusterView) isClosing() bool { return v.applier.Closing() }

// raftNow returns Raft, or KindUnavailable while it is not running.
func (v *clusterView) raftNow() (*raft.Raft, error) {
	r := v.raft()
	if r == nil {
		return nil, errors.New(errors.KindUnavailable, "node %s is starting: it waits for the other members", v.id)
	}
	return r, nil
}

// Leadership implements blockstore.Proposer.
func (v *clusterView) Leadership() blockstore.Leadership {
	r := v.raft()
	if r == nil || v.isClosing() {
		return blockstore.Leadership{}
	}
	term := r.CurrentTerm()
	addr, id := r.LeaderWithID()
	node, _, _ := identity.Split(string(id))
	host, _, _ := identity.Split(string(addr))
	self := r.State() == raft.Leader && v.confirmedTerm.Load() == term && v.applier.Failure() == nil
	return blockstore.Leadership{Leader: blockstore.NodeID(node), Address: host, Self: self, Term: term}
}

func (v *clusterView) isRaftLeader() bool {
	r := v.raft()
	return r != nil && r.State() == raft.Leader
}

// leaderNow returns raft if this node is a working leader.
func (v *clusterView) leaderNow() (*raft.Raft, error) {
	r, err := v.raftNow()
	if err != nil {
		return nil, err
	}
	if v.applier.Stopped() {
		return nil, applier.ErrStopped
	}
	if r.State() != raft.Leader {
		return nil, v.notLeader()
	}
	return r, nil
}

func (v *clusterView) notLeader() error {
	l := v.Leadership()
	if l.Leader == "" {
		return errors.New(errors.KindNotLeader, "node %s is not the leader, and knows of none now", v.id)
	}
	return errors.New(errors.KindNotLeader, "node %s is not the leader; %s at %s is", v.id, l.Leader, l.Address)
}

// configuration returns the newest known configuration, committed or not.
func (v *clusterView) configuration() raft.Configuration {
	r := v.raft()
	if r == nil {
		return raft.Configuration{}
	}
	f := r.GetConfiguration()
	if f.Error() != nil {
		return raft.Configuration{}
	}
	return f.Configuration()
}

// Members lists the members that this node knows, without contacting them.
func (v *clusterView) Members() []Member {
	leader := v.Leadership()
	var out []Member
	for _, s := range v.configuration().Servers {
		m := memberOf(s)
		m.Leader, m.MovedTo = m.ID == leader.Leader, v.routes.Lookup(s.Address)
		if m.Self = s.ID == v.self.ServerID(); m.Self {
			m.Applied, m.LastContact = v.applier.Applied(), time.Now()
		}
		out = append(out, m)
	}
	return out
}

// voterCount returns the number of known voters.
func (v *clusterView) voterCount() int {
	count := 0
	for _, s := range v.configuration().Servers {
		if s.Suffrage == raft.Voter {
			count++
		}
	}
	return count
}

// peerAddresses lists the other members' addresses. The leader is first, since it has applied the most.
func (v *clusterView) peerAddresses() []string {
	var out []string
	for _, m := range v.Members() {
		switch {
		case m.Self:
		case m.Leader:
			out = append([]string{m.reachedAt()}, out...)
		default:
			out = append(out, m.reachedAt())
		}
	}
	return out
}

// sources lists the members' addresses for a manifest.
func (v *clusterView) sources() []string {
	var out []string
	for _, m := range v.Members() {
		if len(out) < replsync.SourcesMax {
			out = append(out, m.Address)
		}
	}
	return out
}

// find returns the server of a member.
func (v *clusterView) find(id blockstore.NodeID) (raft.Server, error) {
	for _, s := range v.configuration().Servers {
		if node, _, _ := identity.Split(string(s.ID)); node == string(id) {
			return s, nil
		}
	}
	return raft.Server{}, errors.New(errors.KindNotExist, "there is no member %s", id)
}

// memberOf returns what a configuration says of a member.
func memberOf(s raft.Server) Member {
	node, inc, _ := identity.Split(string(s.ID))
	addr, _, _ := identity.Split(string(s.Address))
	return Member{ID: blockstore.NodeID(node), Address: addr, Incarnation: inc.String(), Voter: s.Suffrage == raft.Voter}
}
