package raftstore

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/internal/base/stats"
)

// Stats is a node's throughput and latency. Counters and histograms run from the start of the node.
type Stats struct {
	Uptime       time.Duration
	ReadBytes    uint64 // served from this replica
	WrittenBytes uint64 // applied to this replica

	Commit stats.Snapshot // from a proposal until it is applied; only a leader proposes
	Sync   stats.Snapshot // of a durable append to the log

	SlowSync   stats.Slow // the current streak of slow appends to the log
	SlowIntake stats.Slow // the current streak of the leader's requests that this node was slow to store

	Peers []PeerStats // the members that this node has led, by id
}

// PeerStats is what a leader has measured of one follower.
type PeerStats struct {
	Node      blockstore.NodeID
	RoundTrip stats.Snapshot // of a heartbeat, which involves no disk
	Append    stats.Snapshot // of a request with entries, until the follower has stored them
	SentBytes uint64
	Slow      stats.Slow // the current streak of slow requests with entries
}

// meters holds the figures that no other part of a node keeps.
type meters struct {
	started   time.Time
	readBytes atomic.Uint64
	net       raftnet.Meter
}

// Stats returns the node's figures from memory.
func (n *Node) Stats() Stats {
	s := Stats{
		Uptime: time.Since(n.meters.started), ReadBytes: n.meters.readBytes.Load(), WrittenBytes: uint64(n.applier.Volume()),
		Commit: n.commits.Snapshot(), Sync: n.stores.Syncs.Latency.Snapshot(),
		SlowSync: n.stores.Syncs.Streak.Slow(), SlowIntake: n.meters.net.SlowIntake(),
	}
	r := n.raft.Load()
	if r == nil {
		return s
	}
	for id, l := range n.meters.net.Links(r.GetConfiguration().Configuration().Servers) {
		name, _, _ := identity.Split(string(id))
		s.Peers = append(s.Peers, PeerStats{blockstore.NodeID(name), l.Heartbeats, l.Appends, l.SentBytes, l.Slow})
	}
	slices.SortFunc(s.Peers, func(a, b PeerStats) int { return cmp.Compare(a.Node, b.Node) })
	return s
}
