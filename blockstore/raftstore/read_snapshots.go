package raftstore

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/replsync"
)

var _ blockstore.SnapshotReplica = (*Node)(nil)

type (
	// LayerFetcher is optional for a PeerFetcher. It copies and repairs the blocks of snapshots.
	LayerFetcher = replsync.LayerFetcher
	// LayerRequest asks a replica for one layer of a chunk.
	LayerRequest = replsync.LayerRequest
	// PeerLayer is a layer as a replica holds it.
	PeerLayer = replsync.PeerLayer
	// VersionRequest asks a replica for one version of a block.
	VersionRequest = replsync.VersionRequest
)

// changesPage is the number of chunks that one page of changes covers.
const changesPage = 4096

// LocalAt is blockstore.SnapshotReplica's.
func (n *Node) LocalAt(v blockstore.View) blockstore.LocalReader { return n.readerAt(v) }

func (n *Node) readerAt(v blockstore.View) *reader {
	r := *n.reader
	r.snapshot, r.dev = v, n.device.At(v)
	return &r
}

// ChangesLocal is blockstore.SnapshotReplica's.
func (n *Node) ChangesLocal(ctx context.Context, from, to blockstore.View, after *blockstore.ChunkID) (
	page []blockstore.Change, next *blockstore.ChunkID, err error) {
	r := n.readerAt(max(from, to))
	if err := r.waitReadable(ctx, 0); err != nil {
		return nil, nil, err
	}
	_, err = r.steady(ctx, nil, func() (_ []blockstore.BadBlock, err error) {
		page, next, err = n.device.Changes(from, to, after, changesPage)
		return nil, err
	})
	return page, next, err
}

// ServeStacks serves LayerFetcher.FetchStacks.
func (n *Node) ServeStacks(ctx context.Context, after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, uint64, error) {
	return n.replica.Source.Stacks(ctx, after, limit)
}

// ServeLayer serves LayerFetcher.FetchLayer.
func (n *Node) ServeLayer(ctx context.Context, q LayerRequest) (PeerLayer, error) {
	return n.replica.Source.Layer(ctx, q)
}

// ServeVersion serves LayerFetcher.FetchVersion.
func (n *Node) ServeVersion(ctx context.Context, q VersionRequest) (PeerBlock, error) {
	return n.replica.Source.Version(ctx, q)
}
