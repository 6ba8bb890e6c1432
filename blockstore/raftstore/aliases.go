package raftstore

import (
	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/raftlog"
)

// LogKind names an implementation of the Raft log.
type LogKind = raftlog.Kind

// The kinds of log.
const (
	LogSeg  = raftlog.KindSeg  // segmented, recycled files (the default)
	LogBolt = raftlog.KindBolt // hashicorp's raft-boltdb
)

type (
	// LogStore is a raft.LogStore that caches its newest entries, reports sizes in bytes and can defer compaction.
	LogStore = raftlog.Store
	// LogOptions configures OpenLog.
	LogOptions = raftlog.Options
	// GuardOptions configures a guarded store.
	GuardOptions = raftlog.GuardOptions
	// Power lets tests cut the power of a node's small files.
	Power = raftlog.Power
)

// OpenLog opens or creates a log under dir. A directory that holds a log of the other kind is KindInvalid.
func OpenLog(kind LogKind, dir string, o LogOptions) (*LogStore, error) {
	return raftlog.Open(kind, dir, o)
}

// NewGuardedLogStore makes the first error or missed deadline of s fatal.
func NewGuardedLogStore(s raft.LogStore, o GuardOptions) raft.LogStore {
	return raftlog.NewGuardedLogStore(s, o)
}
