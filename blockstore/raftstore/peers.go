package raftstore

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/wal"
)

type (
	// PeerFetcher reads from other replicas, whose nodes reply with their Serve methods.
	PeerFetcher = replsync.PeerFetcher
	// SuspectFetcher is optional for a PeerFetcher. It repairs blocks that were torn on every replica.
	SuspectFetcher = replsync.SuspectFetcher
	// LostFetcher is optional for a PeerFetcher. It lets a copy pass blocks without a good copy.
	LostFetcher = replsync.LostFetcher
	// PeerBlock is a block as a replica holds it.
	PeerBlock = replsync.PeerBlock
	// PeerUsage describes a replica's disk.
	PeerUsage = replsync.PeerUsage
	// Progress describes a copy from another replica.
	Progress = replsync.Progress
	// ScrubProgress describes a scrub.
	ScrubProgress = replsync.ScrubProgress
	// RepairCounts counts damaged blocks and scrubs since the start.
	RepairCounts = replsync.RepairCounts
)

// CatchUp describes the running copy from another replica, or the last one.
func (n *Node) CatchUp() Progress { return n.replica.Copier.Progress() }

// Scrub verifies every block of this replica once, as fast as the disk allows, and repairs damaged ones. It calls
// progress, if not nil, from time to time.
func (n *Node) Scrub(ctx context.Context, progress func(ScrubProgress)) (ScrubProgress, error) {
	return n.replica.Scrubber.Scrub(ctx, progress)
}

// ServeChunks serves PeerFetcher.FetchChunks.
func (n *Node) ServeChunks(ctx context.Context, after *blockstore.ChunkID, max int) ([]blockstore.ChunkInfo, uint64, error) {
	return n.replica.Source.Chunks(ctx, after, max)
}

// ServeChunk serves PeerFetcher.FetchChunk.
func (n *Node) ServeChunk(ctx context.Context, id blockstore.ChunkID, minApplied uint64) (blockstore.ChunkData, uint64, error) {
	return n.replica.Source.Chunk(ctx, id, minApplied, false)
}

// ServeWithLost serves LostFetcher.FetchWithLost.
func (n *Node) ServeWithLost(ctx context.Context, id blockstore.ChunkID, minApplied uint64) (blockstore.ChunkData,
	uint64, error) {
	return n.replica.Source.Chunk(ctx, id, minApplied, true)
}

// ServeBlock serves PeerFetcher.FetchBlock. A block that is damaged here too is KindCorrupt.
func (n *Node) ServeBlock(ctx context.Context, a wal.Addr, minApplied uint64) (PeerBlock, error) {
	return n.replica.Source.Block(ctx, a, minApplied, false)
}

// ServeSuspect serves SuspectFetcher.FetchSuspect.
func (n *Node) ServeSuspect(ctx context.Context, a wal.Addr, minApplied uint64) (PeerBlock, error) {
	return n.replica.Source.Block(ctx, a, minApplied, true)
}

// ServeApplied serves PeerFetcher.AppliedIndex.
func (n *Node) ServeApplied(ctx context.Context) (uint64, error) {
	return n.replica.Source.Applied(ctx)
}
