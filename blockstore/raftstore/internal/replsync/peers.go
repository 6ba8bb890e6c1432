package replsync

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/internal/reuse"
	"dfs/wal"
)

// PeerBlock is a block as a replica holds it.
type PeerBlock struct {
	Data    []byte // 4096 bytes, or nil if the block is absent
	Present bool
	Applied uint64 // the replica's applied index when it read the block
	// Unproven is set only for a Suspect request, if Data is damaged or comes from a replica that is copying. Such data
	// counts only if it matches a checksum.
	Unproven bool
}

// PeerUsage describes a replica's disk.
type PeerUsage struct {
	Used uint64 // bytes of the host's disk that the replica's device uses for blocks
	Free uint64 // bytes free there
	FSID string // identifies the host file system; replicas with the same one share its free space
	// Unreclaimed is the number of blocks of deleted snapshots that the replica still stores.
	Unreclaimed uint64
	// Offer is the capacity in blocks that the replica has room for, and OfferMax what that can grow to while its pool
	// disks take no more. Both are at least 1.
	Offer, OfferMax uint64
}

// LayerRequest asks a replica for one layer of a chunk; see blockstore.StackDevice.
type LayerRequest struct {
	Chunk      blockstore.ChunkID
	From       blockstore.View
	MinApplied uint64
	WithLost   bool // blocks without a good copy are reported in Lost, and are no error
}

// PeerLayer is a verified layer, and the replica's position in the log after the read.
type PeerLayer = reuse.PeerLayer

// VersionRequest asks a replica for the version of a block that is damaged on the requester.
type VersionRequest struct {
	Block     wal.Addr
	View      blockstore.View // see blockstore.BadBlock
	LastIndex uint64          // of the block's chunk on the requester
	Applied   uint64          // the requester's applied index
	Suspect   bool            // also take a block that was torn and then redone; see PeerBlock.Unproven
}

// Fetcher reads from other replicas; addr is a node's host:port. Package blockrpc implements it over gRPC. Only ctx
// bounds a call. Errors: KindUnavailable, KindNotReached (the replica has not applied the index that is asked for),
// KindCorrupt (it has no good copy).
type Fetcher interface {
	// FetchStacks lists up to limit chunks in ascending order, including those that only snapshots contain. It starts
	// after the given one, or at the first if that is nil. It also returns the replica's applied index after the listing.
	FetchStacks(ctx context.Context, addr string, after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, uint64, error)
	// FetchLayers returns one verified layer, and perhaps the following ones. They may lack the blocks in have.
	// KindStale if the snapshot q.From has been deleted.
	FetchLayers(ctx context.Context, addr string, q LayerRequest, have reuse.Digests) ([]reuse.Layer, error)
	// FetchChunk returns one verified chunk of the live view, which is empty if it has no blocks, and the applied index
	// after the read.
	FetchChunk(ctx context.Context, addr string, id blockstore.ChunkID, minApplied uint64) (blockstore.ChunkData, uint64, error)
	// FetchVersion returns one block, which is verified unless q.Suspect is set.
	FetchVersion(ctx context.Context, addr string, q VersionRequest) (PeerBlock, error)
	// AppliedIndex returns the index at which the replica may be read.
	AppliedIndex(ctx context.Context, addr string) (uint64, error)
	// Usage describes the replica's disk.
	Usage(ctx context.Context, addr string) (PeerUsage, error)
}
