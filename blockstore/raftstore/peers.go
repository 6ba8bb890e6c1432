package raftstore

import (
	"context"

	"dfs/blockstore/raftstore/internal/replsync"
)

type (
	// PeerFetcher reads from other replicas, whose nodes reply with their Serve methods.
	PeerFetcher = replsync.Fetcher
	// LayerRequest asks a replica for one layer of a chunk.
	LayerRequest = replsync.LayerRequest
	// PeerLayer is a layer as a replica holds it.
	PeerLayer = replsync.PeerLayer
	// VersionRequest asks a replica for one version of a block.
	VersionRequest = replsync.VersionRequest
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

// peerService gives Node the Serve methods without an exported field.
type peerService = replsync.Source

// CatchUp describes the running copy from another replica, or the last one.
func (n *Node) CatchUp() Progress { return n.replica.Copier.Progress() }

// Scrub verifies every block of this replica once, as fast as the disk allows, and repairs damaged ones. Then it checks
// the log of a standby. It calls progress, if not nil, from time to time.
func (n *Node) Scrub(ctx context.Context, progress func(ScrubProgress)) (ScrubProgress, error) {
	sum, err := n.replica.Scrubber.Scrub(ctx, progress)
	if err != nil {
		return sum, err
	}
	return sum, n.feeder.RereadLog(ctx)
}
