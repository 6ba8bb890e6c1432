// Package layered gives the replica one interface to a device, whether or not the device can keep snapshots.
package layered

import (
	"dfs/blockstore"
	"dfs/internal/errors"
)

// Device is a device with the optional interfaces for snapshots.
type Device interface {
	blockstore.Device
	blockstore.SnapshotDevice
	blockstore.ViewDevice
	blockstore.StackDevice
}

// Of returns dev if it keeps snapshots. Otherwise the result presents each chunk as a single layer, and refuses the
// first snapshot.
func Of(dev blockstore.Device) Device {
	if d, ok := dev.(Device); ok {
		return d
	}
	return flat{dev}
}

// flat adapts a device that has only the live view.
type flat struct{ blockstore.Device }

var errFlat = errors.New(errors.KindNotSupported, "this replica's device cannot keep snapshots")

func (flat) SetSnapshots(_ uint64, views []blockstore.View) error {
	if len(views) > 0 {
		return errFlat
	}
	return nil
}

func (flat) SnapshotUsage() blockstore.SnapshotUsage { return blockstore.SnapshotUsage{} }

func (flat) Reclaim() (more bool, err error) { return false, nil }

// At is only called for the live view, because SetSnapshots admits no other.
func (f flat) At(blockstore.View) blockstore.ViewReader { return f.Device }

func (flat) Changes(_, _ blockstore.View, _ *blockstore.ChunkID, _ int) ([]blockstore.Change, *blockstore.ChunkID, error) {
	return nil, nil, errFlat
}

func (f flat) Stacks(after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, error) {
	return f.Chunks(after, limit)
}

func (f flat) ReadLayer(id blockstore.ChunkID, _ blockstore.View) (blockstore.Layer, []blockstore.BadBlock, error) {
	c, bad, err := f.ReadChunk(id)
	return blockstore.Layer{ChunkData: c}, bad, err
}

func (f flat) PutLayer(l blockstore.Layer) error {
	if l.From != 0 || l.Next != 0 {
		return errFlat
	}
	return f.PutChunk(l.ChunkData)
}
