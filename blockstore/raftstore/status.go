package raftstore

import (
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/base/version"
	"dfs/internal/net/mux"
	"dfs/wal"
)

// Status is what `dfs status` tells of a node.
type Status struct {
	Node        blockstore.NodeID
	Cluster     string // 32 hex digits, "" while the node has none
	Incarnation string
	Address     string
	Role        string // Leader, Follower, Candidate, Shutdown, or Starting
	Ready       bool   // as leader: Leadership().Self; else: may be read
	Leader      blockstore.NodeID
	LeaderAddr  string
	Term        uint64
	Members     []Member

	AppliedIndex    uint64
	CommitIndex     uint64
	LastLogIndex    uint64
	FirstLogIndex   uint64
	CheckpointIndex uint64
	LastContact     time.Time // with the leader; zero on the leader

	LogBytes          int64
	LogCacheBytes     int64
	LogKept           bool  // deletions are put off, because a replica copies
	LogKeptBytesMax   int64 // but not in a log greater than this
	LogSpareBytes     int64 // of LogBytes: kept because followers are behind
	LogSpareBytesMax  int64 // the log may have this size for that
	InFlightBytes     int64
	InFlightBytesMax  int64
	BytesSinceRestart int64 // applied

	DeviceUsedBytes uint64
	DeviceFreeBytes uint64
	Space           blockstore.Space
	Writers         int
	Epoch           blockstore.Epoch

	CatchUp Progress
	Held    bool
	Repairs RepairCounts
	Net     mux.Stats
	Failure string // why this replica stopped, "" if it works

	Version           string // of the node's binary
	SupportedFeatures blockstore.Features
	ActiveFeatures    blockstore.Features // as far as this node has applied the log

	Disk               *DiskStatus `json:",omitempty"`
	Stats              *Stats      `json:",omitempty"`
	CertificateExpires time.Time   `json:",omitzero"`  // set by the host of a node that uses TLS
	Clock              time.Time   `json:",omitzero"`  // the node's time when it began this report
	Shutdown           string      `json:",omitempty"` // of the machine: "begun", then "waiting" for mounts; set by the host
	AvoidsLeading      bool        `json:",omitempty"` // the node hands the leadership on when another can take it

	// LostBlocks has up to 100 blocks of the live view that are damaged on every member. A scrub renews the list.
	LostBlocks []wal.Addr `json:",omitempty"`
}

// ClusterID is the cluster's id in 32 hex digits, "" while the node belongs to none. It answers at once, from memory.
func (n *Node) ClusterID() string {
	return n.self.Cluster()
}

// Status tells how this node is.
func (n *Node) Status() Status {
	a, now := n.applier, time.Now()
	s := Status{Node: n.opts.ID, Address: n.opts.Advertise, Role: "Starting", Members: n.Members(), AppliedIndex: n.Applied(),
		InFlightBytes: n.inFlightBytes.Load(), InFlightBytesMax: n.limits.InFlightBytes, BytesSinceRestart: a.Volume(),
		LogBytes: n.stores.Entries.Bytes(), LogCacheBytes: n.stores.Entries.CacheBytes(), CatchUp: n.CatchUp(), Held: n.Held(), Net: n.opts.Mux.Stats()}
	s.Incarnation = n.self.Record().Incarnation.String()
	s.Cluster = n.ClusterID()
	l := n.Leadership()
	s.Leader, s.LeaderAddr, s.Term = l.Leader, l.Address, l.Term
	s.Ready = a.Progress.Settled() && a.Failure() == nil
	if r := n.raft.Load(); r != nil {
		s.Role, s.CommitIndex = r.State().String(), r.CommitIndex()
		if r.State() == raft.Leader {
			s.Ready = l.Self
		} else {
			s.LastContact = r.LastContact()
		}
	}
	s.FirstLogIndex, _ = n.stores.Entries.FirstIndex()
	s.LastLogIndex, _ = n.stores.Entries.LastIndex()
	s.LogKept = n.stores.Deferral.Active()
	s.LogSpareBytes, s.LogSpareBytesMax = n.retention.spareBytes.Load(), n.stores.Bounds.Followers.Load()
	s.LogKeptBytesMax = n.stores.Bounds.Deferred.Load()
	s.CheckpointIndex, _ = n.device.Meta()
	if u, err := n.device.Usage(); err == nil {
		s.DeviceUsedBytes, s.DeviceFreeBytes = u.Used, u.Free
	}
	n.View(func(st *blockstore.State, _ uint64) {
		s.Space, s.Writers, s.Epoch = st.Space(), st.WriterCount(), st.Epoch()
		s.ActiveFeatures = st.Features()
	})
	s.Version, s.SupportedFeatures = version.Current(), blockstore.AnnouncedFeatures()
	s.Stats, s.Clock = new(n.Stats()), now
	s.AvoidsLeading = n.opts.AvoidsLeading
	s.Disk = n.disk.status()
	s.Repairs = n.replica.Scrubber.Counts()
	s.LostBlocks = n.replica.Scrubber.LostBlocks()
	if err := a.Failure(); err != nil {
		s.Failure = err.Error()
	}
	return s
}
