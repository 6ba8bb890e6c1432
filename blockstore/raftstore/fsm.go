package raftstore

import (
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/errors"
)

// fsm is what raft sees of the applier.
type fsm struct{ n *Node }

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
func (f fsm) Apply(l *raft.Log) any {
	if f.n.passOver(l.Index) {
		return &blockstore.Result{Index: l.Index, Err: errCopying}
	}
	return f.n.applier.apply(l)
}

// Snapshot begins a checkpoint of the device. There is none during a copy: raft would take it for one of the last entry that it has handed over.
func (f fsm) Snapshot() (raft.FSMSnapshot, error) {
	a := f.n.applier
	if a.progress.copying.Load() {
		return nil, errCopying
	}
	if a.dead.Load() != nil || f.n.isClosing() {
		return nil, errStopped
	}
	c, err := a.checkpoint()
	if err != nil {
		if !errors.Is(err, errors.KindBusy) { // with what a copy has repaired: the next one comes soon
			go a.die(err)
		}
		return nil, err
	}
	c.manifest.Sources = f.n.sources()
	return c, nil
}

// checkpoint is a snapshot: the device's own durable content, and a manifest that says so.
type checkpoint struct {
	applier  *applier
	manifest *manifest
	finish   func() error
}

// checkpoint begins a checkpoint of the device; nothing is applied meanwhile.
func (a *applier) checkpoint() (*checkpoint, error) {
	defer a.watch().Stop()
	a.mu.RLock()
	state := a.state.Encode()
	a.mu.RUnlock()
	index, finish, err := a.dev.Checkpoint(state)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot begin a checkpoint: %w", err)
	}
	return &checkpoint{applier: a, manifest: &manifest{Applied: index, State: state}, finish: sync.OnceValue(finish)}, nil
}

// save makes a checkpoint that raft is not told of.
func (a *applier) save() {
	c, err := a.checkpoint()
	switch {
	case err == nil:
		_ = c.finished()
	case !errors.Is(err, errors.KindBusy): // with one from before the copy
		a.die(err)
	}
}

// finished makes the checkpoint durable. Its failure is final, but where a copy from another replica, or a newer checkpoint,
// has come between: it is just not made then.
func (c *checkpoint) finished() error {
	err := c.finish()
	if err != nil && !errors.Is(err, errors.KindInvalid) {
		err = errors.New(errors.KindOf(err), "the checkpoint at log index %d failed: %w", c.manifest.Applied, err)
		go c.applier.die(err)
	}
	return err
}

// Persist makes the device durable, then writes the manifest.
func (c *checkpoint) Persist(sink raft.SnapshotSink) error {
	if err := c.finished(); err != nil {
		return err
	}
	if _, err := sink.Write(c.manifest.encode()); err != nil {
		return err
	}
	return nil // raft closes the sink: that is the switch
}

// Release ends a checkpoint that raft did not want to keep, too.
func (c *checkpoint) Release() { _ = c.finished() }

// Restore begins to make this replica what the manifest says. Raft goes on meanwhile.
func (f fsm) Restore(r io.ReadCloser) error {
	if f.n.isClosing() {
		return errStopped
	}
	m, err := readManifest(r)
	if err != nil {
		f.n.applier.die(err) // its file is there, and counts as the newest
		return err
	}
	f.n.stores.NoteSnapshot()                // its sink was closed before
	if err := f.n.beginCopy(m); err != nil { // first: a copy under way may miss what the log loses next
		return err
	}
	if err := f.n.stores.AgreeWithSnapshot(); err != nil {
		f.n.applier.die(err)
		return err
	}
	return nil
}
