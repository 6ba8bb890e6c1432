package applier

import (
	"testing"

	"dfs/blockstore"
	"dfs/wal"
)

// midEntry is a device that shows entry 8 half applied unless apply is paused.
type midEntry struct {
	a *Applier
}

func (d midEntry) read() (c blockstore.Layer, _ []blockstore.BadBlock, _ error) {
	c.LastIndex = 8
	if d.a.exclusive.TryLock() {
		d.a.exclusive.Unlock()
		return c, nil, nil // trimmed, and not yet written
	}
	c.Data = make([]byte, wal.BlockSize)
	return c, nil, nil
}

func TestChunkHoldsAllOfItsLastEntry(t *testing.T) {
	a := new(Applier)
	a.Progress.init(7, nil)
	if c, _, err := a.ReadLayer(midEntry{a}.read); err != nil || c.Data == nil {
		t.Errorf("half of an entry is given for all of it: %v", err)
	}
}
