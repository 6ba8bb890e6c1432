package raftstore

import (
	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/raftlog"
)

// openStores opens the stores in <dir>/raft.
func (n *Node) openStores() (*raftlog.Stores, error) {
	return raftlog.OpenStores(raftlog.Config{
		Dir: n.opts.Dir, Kind: n.opts.LogKind, Seg: n.opts.Seg, Power: n.opts.Power, DiskDeadline: n.limits.DiskDeadline,
		Logger: n.log, SnapshotLogger: newRaftLogger(n.log, "snapshots"),
		Promised: n.self.Record().Lives, MarkPromised: n.self.MarkPromised, Needed: n.neededLog, Fail: n.storeFailed,
		BeforeAppend: func(logs []*raft.Log) {
			n.waitBacklog()
			if r := n.raft.Load(); r != nil {
				n.transport.SendEarly(r, logs)
			}
		},
		Closing: n.closing, RaftEnded: n.raftOver,
	})
}

// commitFile makes a change of one of this node's small files.
func (n *Node) commitFile(change func() error) error { return raftlog.Commit(n.opts.Power, change) }

// storeFailed stops the node after a failure of one of its stores.
func (n *Node) storeFailed(err error) {
	if a := n.applier; a != nil {
		go a.die(err)
		return
	}
	go n.opts.Fatal(err)
}

// has tells whether this replica has everything up to index: it was applied, and so is in a checkpoint or in the log; or the copy that is under way brings it.
func (n *Node) has(index uint64) bool {
	if n.applier.progress.copying.Load() {
		return index <= n.stores.SnapshotIndex()
	}
	return index <= n.Applied()
}

// waitBacklog holds a follower's next entries back while it has committed ones to apply:
// raft's own queue to the FSM is bounded by count alone and could take 1 GiB. Those entries are with the FSM, so
// waiting for them waits for nothing that comes later. During a copy they do not queue there: see passOver.
func (n *Node) waitBacklog() {
	r, p := n.raft.Load(), &n.applier.progress
	if r == nil || r.State() == raft.Leader || n.mayStayHeld() || p.copying.Load() {
		return
	}
	handed := r.AppliedIndex()
	keepsUp := func() bool {
		return p.applied.Load()+n.limits.BacklogEntries >= handed || n.applier.dead.Load() != nil || n.Held()
	}
	if keepsUp() {
		return
	}
	ctx, cancel := n.runCtx()
	defer cancel()
	_ = p.wait(ctx, n.closing, keepsUp)
}

// intake is the replica as the transport sees it.
type intake struct{ n *Node }

func (i intake) SnapshotIndex() uint64             { return i.n.stores.SnapshotIndex() }
func (i intake) Has(index uint64) bool             { return i.n.has(index) }
func (i intake) AcceptsEntries(commit uint64) bool { return i.n.takes(commit) }
func (i intake) LimitCommit(commit uint64) uint64  { return i.n.tellable(commit) }
