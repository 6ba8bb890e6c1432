package raftstore

import (
	"io"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
)

// fsm is what raft sees of the applier.
type fsm struct {
	view    *clusterView
	applier *applier.Applier
	copier  *replsync.Copier
	stores  *raftlog.Stores
}

var _ raft.BatchingFSM = fsm{}

// ApplyBatch applies committed entries in order.
func (f fsm) ApplyBatch(logs []*raft.Log) []any {
	out := make([]any, len(logs))
	for i, l := range logs {
		out[i] = f.Apply(l)
	}
	return out
}

// Apply applies one committed entry, or leaves it to the copy that is under way.
func (f fsm) Apply(l *raft.Log) any { return f.copier.Deliver(l) }

// Snapshot begins a checkpoint of the device. There is none during a copy: raft would take it for one of the last entry that it has handed over.
func (f fsm) Snapshot() (raft.FSMSnapshot, error) {
	a := f.applier
	if a.Copying() {
		return nil, applier.ErrCopying
	}
	if a.Stopped() {
		return nil, applier.ErrStopped
	}
	c, err := a.BeginCheckpoint()
	if err != nil {
		if !errors.Is(err, errors.KindBusy) { // with what a copy has repaired: the next one comes soon
			go a.Die(err)
		}
		return nil, err
	}
	return &checkpoint{c, f.view.sources()}, nil
}

// checkpoint is a snapshot: the device's own durable content, and a manifest that says so.
type checkpoint struct {
	*applier.Checkpoint
	sources []string
}

// Persist makes the device durable, then writes the manifest.
func (c *checkpoint) Persist(sink raft.SnapshotSink) error {
	if err := c.Finish(); err != nil {
		return err
	}
	m := replsync.Manifest{Applied: c.Index, Sources: c.sources, State: c.State}
	if _, err := sink.Write(m.Encode()); err != nil {
		return err
	}
	return nil // raft closes the sink: that is the switch
}

// Release ends a checkpoint that raft did not want to keep, too.
func (c *checkpoint) Release() { _ = c.Finish() }

// Restore begins to make this replica what the manifest says. Raft goes on meanwhile.
func (f fsm) Restore(r io.ReadCloser) error {
	if f.applier.Closing() {
		return applier.ErrStopped
	}
	m, err := replsync.ReadManifest(r)
	if err != nil {
		f.applier.Die(err) // its file is there, and counts as the newest
		return err
	}
	f.stores.NoteSnapshot()                   // its sink was closed before
	if err := f.copier.Begin(m); err != nil { // first: a copy under way may miss what the log loses next
		return err
	}
	if err := f.stores.AgreeWithSnapshot(); err != nil {
		f.applier.Die(err)
		return err
	}
	return nil
}
