package applier

import (
	"dfs/blockstore"
	"dfs/wal"
)

// Read runs read, which reads spans from the device, and returns the applied index after it. If disturbed is set,
// an entry may have changed the spans meanwhile. With pause, no entry is applied during the read.
func (a *Applier) Read(spans []wal.Span, pause bool, read func()) (index uint64, disturbed bool) {
	if pause {
		a.exclusive.RLock()
		defer a.exclusive.RUnlock()
	}
	since := a.recent.start()
	read()
	index = a.Applied()
	return index, a.recent.disturbed(since, spans)
}

// LayerRead reads a chunk, or one of its layers, from the device.
type LayerRead func() (blockstore.Layer, []blockstore.BadBlock, error)

// ReadLayer reads a layer that holds the whole entry at its LastIndex, which a copying replica will not redo.
// It pauses apply only if the chunk has just changed.
func (a *Applier) ReadLayer(read LayerRead) (blockstore.Layer, []blockstore.BadBlock, error) {
	applied := a.Applied()
	if l, bad, err := read(); err != nil || l.LastIndex <= applied {
		return l, bad, err
	}
	a.exclusive.RLock()
	defer a.exclusive.RUnlock()
	return read()
}

// UpperBound waits for the entry being applied and returns the applied index. Nothing read from the device before
// the call is newer.
func (a *Applier) UpperBound() uint64 {
	a.exclusive.RLock()
	defer a.exclusive.RUnlock()
	return a.Applied()
}
