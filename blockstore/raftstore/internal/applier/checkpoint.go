package applier

import (
	"sync"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// Checkpoint is a checkpoint of the device that has begun.
type Checkpoint struct {
	Index uint64
	State []byte // the encoded state machine at Index, once Finish has returned

	applier *Applier
	finish  func() error
}

// BeginCheckpoint starts a checkpoint at the applied index. It must run between two calls of Apply.
// KindBusy means that an earlier checkpoint is unfinished.
func (a *Applier) BeginCheckpoint() (*Checkpoint, error) {
	defer a.watch(deviceDeadline).Stop()
	c := &Checkpoint{applier: a}
	index, finish, err := a.checkpointDevice(c)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot begin a checkpoint: %w", err)
	}
	c.Index, c.finish = index, sync.OnceValue(finish)
	return c, nil
}

// checkpointDevice begins a checkpoint whose finish sets c.State. A pool's table can be large, so it is encoded beside
// later entries.
func (a *Applier) checkpointDevice(c *Checkpoint) (index uint64, finish func() error, err error) {
	var encode func() ([]byte, error)
	a.View(func(s *blockstore.State, _ uint64) {
		if s.Features().Has(blockstore.FeaturePool) {
			encode = s.EncodeLater()
		} else {
			c.State = s.Encode()
		}
	})
	if encode == nil {
		return a.dev.Checkpoint(c.State)
	}
	index, commit, err := a.dev.BeginCheckpoint()
	return index, func() (err error) {
		if c.State, err = encode(); err != nil {
			return err
		}
		return commit(c.State)
	}, err
}

// Finish makes the checkpoint durable, and may be called more than once. KindInvalid means that a copy or a newer
// checkpoint has superseded it. Any other failure stops the replica.
func (c *Checkpoint) Finish() error {
	err := c.finish()
	if err != nil && !errors.Is(err, errors.KindInvalid) {
		err = errors.New(errors.KindOf(err), "the checkpoint at log index %d failed: %w", c.Index, err)
		go c.applier.Die(err)
	}
	return err
}

// Save makes a checkpoint without a raft snapshot. It must run between two calls of Apply.
func (a *Applier) Save() {
	c, err := a.BeginCheckpoint()
	switch {
	case err == nil:
		_ = c.Finish() // a real failure has stopped the replica
	case !errors.Is(err, errors.KindBusy):
		a.Die(err)
	}
}

// CheckpointWanted reports whether the device asks for a checkpoint to free space.
func (a *Applier) CheckpointWanted() bool { return a.dev.CheckpointWanted() }

// CheckpointRequests delivers a token after an entry has made CheckpointWanted true.
func (a *Applier) CheckpointRequests() <-chan struct{} { return a.wanted }
