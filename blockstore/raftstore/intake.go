package raftstore

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/blockstore/raftstore/internal/replsync"
)

// intake is a follower's flow control. Raft's queue to the FSM is bounded by count only, and raft's main goroutine
// neither stores entries nor votes while that queue is full.
type intake struct {
	life    context.Context
	applier *applier.Applier
	stores  *raftlog.Stores
	copier  *replsync.Copier
	disk    *localDisk
	limits  Limits
	log     *slog.Logger

	knownCommit atomic.Uint64 // the highest commit index that raft was given
}

var _ raftnet.Replica = (*intake)(nil)

func (in *intake) SnapshotIndex() uint64 { return in.stores.SnapshotIndex() }

// AcceptsEntries waits only briefly for a checkpoint, because a vote request may be next in the queue.
func (in *intake) AcceptsEntries(commit uint64) bool {
	return in.copier.AcceptsEntries(commit) && in.disk.await(in.life, in.limits.HeartbeatTimeout/4, in.disk.logHasRoom)
}

// Has is true for applied entries, which are in a checkpoint or in the log, and for those that the running copy brings.
func (in *intake) Has(index uint64) bool {
	if in.applier.Copying() {
		return index <= in.stores.SnapshotIndex()
	}
	return index <= in.applier.Applied()
}

// LimitCommit keeps raft's queue from filling while apply is held. Raft still stores new entries, and learns the real
// commit index from the first request after the hold.
func (in *intake) LimitCommit(commit uint64) uint64 {
	if at, held := in.applier.HeldAt(); held {
		commit = min(commit, max(in.applier.Applied(), at)+in.limits.BacklogEntries)
	}
	in.knownCommit.Store(max(commit, in.knownCommit.Load())) // only a deposed leader's requests can race here
	return commit
}

// backlogged reports whether raft may be blocked on its queue to the FSM.
func (in *intake) backlogged() bool {
	last, _ := in.stores.Entries.LastIndex()
	return in.applier.Applied()+in.limits.BacklogEntries < min(in.knownCommit.Load(), last)
}

// waitBacklog delays a follower's append while too many committed entries are unapplied; raft's queue could
// otherwise hold 1 GiB. Those entries are already with the FSM, so the wait depends on nothing later. During a copy
// entries are deferred and do not queue.
func (in *intake) waitBacklog(r *raft.Raft) {
	a := in.applier
	if in.mayStayHeld() || a.Copying() {
		return
	}
	delivered := r.AppliedIndex()
	_ = a.Progress.Wait(in.life, func() bool { // fails only when the node closes
		return a.Applied()+in.limits.BacklogEntries >= delivered || a.Failure() != nil || a.Held()
	})
}

// mayStayHeld reports whether apply is held. It lifts the hold once the unapplied log exceeds the distance between
// two checkpoints or the disk's bound, since applying that much takes as long as a restart.
func (in *intake) mayStayHeld() bool {
	if !in.applier.Held() {
		return false
	}
	missed := in.stores.Entries.BytesSince(in.applier.Applied() + 1)
	limit := min(in.limits.CheckpointBytes, in.stores.Bounds.Deferred.Load())
	if missed <= limit {
		return true
	}
	if in.applier.LiftHold() {
		in.log.Warn("a hold of apply was lifted because too much was written meanwhile", "bytes", missed, "limit", limit)
	}
	return false
}
