package applier

import "dfs/blockstore"

// lateCheckpointer is a Device that needs the encoded state only when the checkpoint finishes.
type lateCheckpointer interface {
	BeginCheckpoint() (index uint64, finish func(meta []byte) error, err error)
}

// checkpointDevice begins a checkpoint whose finish sets c.State. A pool's table can be large, so it is encoded beside
// later entries if the device allows that.
func (a *Applier) checkpointDevice(c *Checkpoint) (index uint64, finish func() error, err error) {
	late, ok := a.dev.(lateCheckpointer)
	var encode func() ([]byte, error)
	a.View(func(s *blockstore.State, _ uint64) {
		if ok && s.Features().Has(blockstore.FeaturePool) {
			encode = s.EncodeLater()
		} else {
			c.State = s.Encode()
		}
	})
	if encode == nil {
		return a.dev.Checkpoint(c.State)
	}
	index, commit, err := late.BeginCheckpoint()
	return index, func() (err error) {
		if c.State, err = encode(); err != nil {
			return err
		}
		return commit(c.State)
	}, err
}
