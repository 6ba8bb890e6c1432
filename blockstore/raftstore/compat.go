package raftstore

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/internal/reuse"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// SuspectFetcher is optional for a PeerFetcher. Without it a block that a power failure tore on all replicas stays
// damaged.
type SuspectFetcher interface {
	// FetchSuspect also returns a block that was torn and then redone. The result is Unproven if the block is damaged
	// in another way or the replica is copying.
	FetchSuspect(ctx context.Context, addr string, block wal.Addr, minApplied uint64) (PeerBlock, error)
}

// LostFetcher is optional for a PeerFetcher. Without it a copy never completes if every source has a block without a
// good copy.
type LostFetcher interface {
	// FetchWithLost is FetchChunk, but reports blocks without a good copy in Lost. An older replica still fails with
	// KindCorrupt.
	FetchWithLost(ctx context.Context, addr string, id blockstore.ChunkID, minApplied uint64) (blockstore.ChunkData,
		uint64, error)
}

// completeFetcher adapts the released PeerFetcher interface.
func completeFetcher(f PeerFetcher) replsync.Fetcher {
	switch able := f.(type) {
	case replsync.Fetcher:
		return able
	case layeredFetcher:
		return partialFetcher{able}
	}
	return partialFetcher{flatFetcher{f}}
}

type layeredFetcher interface {
	PeerFetcher
	LayerFetcher
}

// partialFetcher fetches one complete layer at a time.
type partialFetcher struct{ layeredFetcher }

func (f partialFetcher) FetchLayers(ctx context.Context, addr string, q LayerRequest,
	_ reuse.Digests) ([]reuse.Layer, error) {
	l, err := f.FetchLayer(ctx, addr, q)
	return []reuse.Layer{{PeerLayer: l}}, err
}

// flatFetcher presents each chunk of a PeerFetcher as a single layer.
type flatFetcher struct{ PeerFetcher }

func (f flatFetcher) FetchStacks(ctx context.Context, addr string, after *blockstore.ChunkID,
	limit int) ([]blockstore.ChunkInfo, uint64, error) {
	return f.FetchChunks(ctx, addr, after, limit)
}

func (f flatFetcher) FetchLayer(ctx context.Context, addr string, q LayerRequest) (l PeerLayer, err error) {
	fetch := f.FetchChunk
	if lost, ok := f.PeerFetcher.(LostFetcher); ok && q.WithLost {
		fetch = lost.FetchWithLost
	}
	l.ChunkData, l.Applied, err = fetch(ctx, addr, q.Chunk, q.MinApplied)
	return l, err
}

func (f flatFetcher) FetchVersion(ctx context.Context, addr string, q VersionRequest) (PeerBlock, error) {
	suspects, ok := f.PeerFetcher.(SuspectFetcher)
	switch {
	case q.View != blockstore.Live || q.Suspect && !ok:
		return PeerBlock{}, errors.New(errors.KindNotSupported, "this node cannot fetch that version of a block")
	case q.Suspect:
		return suspects.FetchSuspect(ctx, addr, q.Block, q.LastIndex)
	}
	return f.FetchBlock(ctx, addr, q.Block, q.LastIndex)
}

// completeDevice adapts the released Device interface.
func completeDevice(dev blockstore.Device) replsync.Device {
	switch d := dev.(type) {
	case replsync.Device:
		return d
	case layeredDevice:
		return partialDevice{d, dev}
	}
	return partialDevice{flatDevice{dev}, dev}
}

type layeredDevice interface {
	blockstore.Device
	blockstore.SnapshotDevice
	blockstore.ViewDevice
	blockstore.StackDevice
}

// partialDevice passes on whichever of the remaining methods the original device has.
type partialDevice struct {
	layeredDevice
	original blockstore.Device
}

// CollectLayer finds no blocks, so a copy fetches all of them.
func (partialDevice) CollectLayer(blockstore.ChunkID, int, *reuse.Blocks) (more bool, err error) {
	return false, nil
}

// Flush leaves everything to the next checkpoint.
func (partialDevice) Flush() error { return nil }

func (p partialDevice) Prefetch(span wal.Span) {
	if d, ok := p.original.(interface{ Prefetch(wal.Span) }); ok {
		d.Prefetch(span)
	}
}

func (p partialDevice) Incomplete() bool {
	d, ok := p.original.(interface{ Incomplete() bool })
	return ok && d.Incomplete()
}

func (p partialDevice) Suspects(limit int) ([]blockstore.BadBlock, error) {
	if d, ok := p.original.(interface {
		Suspects(int) ([]blockstore.BadBlock, error)
	}); ok {
		return d.Suspects(limit)
	}
	return nil, nil
}

// flatDevice adapts a device that has only the live view. Each chunk is a single layer, and snapshots are refused.
type flatDevice struct{ blockstore.Device }

var errFlat = errors.New(errors.KindNotSupported, "this replica's device cannot keep snapshots")

func (flatDevice) SetSnapshots(_ uint64, views []blockstore.View) error {
	if len(views) > 0 {
		return errFlat
	}
	return nil
}

func (flatDevice) SnapshotUsage() blockstore.SnapshotUsage { return blockstore.SnapshotUsage{} }

func (flatDevice) Reclaim() (more bool, err error) { return false, nil }

// At is only called for the live view, because SetSnapshots admits no other.
func (f flatDevice) At(blockstore.View) blockstore.ViewReader { return f.Device }

func (flatDevice) Changes(_, _ blockstore.View, _ *blockstore.ChunkID,
	_ int) ([]blockstore.Change, *blockstore.ChunkID, error) {
	return nil, nil, errFlat
}

func (f flatDevice) Stacks(after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, error) {
	return f.Chunks(after, limit)
}

func (f flatDevice) ReadLayer(id blockstore.ChunkID,
	_ blockstore.View) (blockstore.Layer, []blockstore.BadBlock, error) {
	c, bad, err := f.ReadChunk(id)
	return blockstore.Layer{ChunkData: c}, bad, err
}

func (f flatDevice) PutLayer(l blockstore.Layer) error {
	if l.From != 0 || l.Next != 0 {
		return errFlat
	}
	return f.PutChunk(l.ChunkData)
}

func (flatDevice) Diff(blockstore.DiffQuery, int) (blockstore.DiffPage, error) {
	return blockstore.DiffPage{}, errFlat
}
