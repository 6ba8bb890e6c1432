package blockrpc

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/compat"
	"dfs/internal/base/errors"
	"dfs/internal/net/readconn"
	"dfs/wal"
)

// completeReplica adapts the released Replica interface.
func completeReplica(r blockstore.Replica, node blockstore.NodeID) replica {
	switch able := r.(type) {
	case replica:
		return able
	case blockstore.SnapshotReplica:
		return partialReplica{r, able}
	}
	return partialReplica{r, noSnapshots{errors.New(errors.KindNotImpl, "node %s serves no snapshots", node)}}
}

type partialReplica struct {
	blockstore.Replica
	blockstore.SnapshotReplica
}

// Applied leaves each read's index to WaitApplied.
func (partialReplica) Applied() uint64 { return 0 }

func (n noSnapshots) Diff(context.Context, blockstore.DiffQuery) (blockstore.DiffPage, error) {
	return blockstore.DiffPage{}, n.err
}

// noSnapshots refuses every read of a snapshot.
type noSnapshots struct{ err error }

func (noSnapshots) SettleHeld(context.Context) error                 { return nil }
func (n noSnapshots) LocalAt(blockstore.View) blockstore.LocalReader { return n }

func (n noSnapshots) ChangesLocal(context.Context, blockstore.View, blockstore.View,
	*blockstore.ChunkID) ([]blockstore.Change, *blockstore.ChunkID, error) {
	return nil, nil, n.err
}

func (n noSnapshots) ReadLocal(context.Context, []wal.Span, uint64) ([]blockstore.ReadResult, uint64, error) {
	return nil, 0, n.err
}

func (n noSnapshots) PresenceLocal(context.Context, wal.Span, uint64) ([]byte, uint64, error) {
	return nil, 0, n.err
}

func (n noSnapshots) SkipAbsentLocal(context.Context, uint64, uint64, uint64) (next, index uint64, err error) {
	return 0, 0, n.err
}

// bufferReader is a blockstore.LocalReader that can fill the caller's buffers.
type bufferReader interface {
	ReadLocalInto(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64, results []blockstore.ReadResult) (uint64, error)
}

var _ bufferReader = (*raftstore.Node)(nil)

// completeReader adapts the released LocalReader interface. The fallback replaces the buffers of its results.
func completeReader(local blockstore.LocalReader) bufferReader {
	return compat.Or[bufferReader](local, allocatingReader{local})
}

type allocatingReader struct{ blockstore.LocalReader }

func (a allocatingReader) ReadLocalInto(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64,
	results []blockstore.ReadResult) (uint64, error) {
	allocated, index, err := a.ReadLocal(ctx, spans, minIndex)
	clear(results)
	copy(results, allocated)
	return index, err
}

// readInto is the readconn.ReadFunc of this node. The released LocalAt promises only a LocalReader.
func (b *blockServer) readInto(ctx context.Context, r readconn.Request, results []blockstore.ReadResult) (uint64, error) {
	local, err := b.readerAt(ctx, uint64(r.View), r.MinIndex, 0)
	if err != nil {
		return 0, err
	}
	reader, ok := local.(bufferReader)
	if !ok {
		return 0, errors.New(errors.KindNotImpl, "node %s serves no read connections", b.s.opts.Node)
	}
	return reader.ReadLocalInto(ctx, r.Spans, r.MinIndex, results)
}

// completeAdmin adapts the released AdminNode interface, and keeps a nil.
func completeAdmin(node AdminNode) managedNode {
	if complete, ok := node.(managedNode); ok || node == nil {
		return complete
	}
	return fixedAddresses{node}
}

// fixedAddresses learns a member's new address only from the leader.
type fixedAddresses struct{ AdminNode }

func (fixedAddresses) LearnAddress(context.Context, blockstore.NodeID, string) error { return nil }

// completePeer adapts the released PeerSource interface, and keeps a nil.
func completePeer(src PeerSource) layerSource {
	if complete, ok := src.(layerSource); ok || src == nil {
		return complete
	}
	return liveSource{src}
}

// hashSourceOf returns a source that defers no log compaction, if src has one.
func hashSourceOf(src layerSource) hashSource {
	if node, ok := src.(*raftstore.Node); ok {
		return node.ForNode().Auditor
	}
	return src
}

// layersOf hides the layers of src from a caller that has not asked for them, such as a node of the first release.
func layersOf(src layerSource, asked bool) layerSource {
	if asked {
		return src
	}
	return liveSource{src}
}

// liveSource presents the live view as a single layer.
type liveSource struct{ PeerSource }

func (s liveSource) ServeStacks(ctx context.Context, after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, uint64, error) {
	return s.ServeChunks(ctx, after, limit)
}

func (s liveSource) ServeLayer(ctx context.Context, q raftstore.LayerRequest) (l raftstore.PeerLayer, err error) {
	serve := s.ServeChunk
	if q.WithLost {
		serve = s.ServeWithLost
	}
	l.ChunkData, l.Applied, err = serve(ctx, q.Chunk, q.MinApplied)
	return l, err
}

func (s liveSource) ServeVersion(ctx context.Context, q raftstore.VersionRequest) (raftstore.PeerBlock, error) {
	switch {
	case q.View != blockstore.Live:
		return raftstore.PeerBlock{}, errors.New(errors.KindNotSupported, "this node serves no snapshots")
	case q.Suspect:
		return s.ServeSuspect(ctx, q.Block, q.LastIndex)
	}
	return s.ServeBlock(ctx, q.Block, q.LastIndex)
}
