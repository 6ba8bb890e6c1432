package applier

import (
	"dfs/blockstore"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
)

// ChangesSnapshots reports whether the device must be given the state's snapshots after cmd.
func ChangesSnapshots(cmd *blockstore.Command) bool {
	return cmd.Kind == blockstore.CmdCreateSnapshot || cmd.Kind == blockstore.CmdDeleteSnapshot
}

// SetSnapshots gives dev the snapshots that state has at index. An error is fatal.
func SetSnapshots(dev blockstore.Device, index uint64, state *blockstore.State) error {
	if err := dev.SetSnapshots(index, state.Views()); err != nil {
		return errors.New(errors.KindOf(err), "the device cannot take the snapshots of log index %d: %w", index, err)
	}
	return nil
}

// Paused runs f between two entries, so that the state and the device are at one index.
func (a *Applier) Paused(f func(s *blockstore.State)) {
	a.exclusive.RLock()
	defer a.exclusive.RUnlock()
	a.View(func(s *blockstore.State, _ uint64) { f(s) })
}

// SnapshotChanges delivers a token after an entry has created or deleted a snapshot.
func (a *Applier) SnapshotChanges() <-chan struct{} { return a.snapshotsChanged }

// followSnapshots gives the device the snapshots after the entry at index.
func (a *Applier) followSnapshots(index uint64) error {
	if err := SetSnapshots(a.dev, index, a.state); err != nil { // only this goroutine changes the state
		return err
	}
	chans.Wake(a.snapshotsChanged)
	return nil
}
