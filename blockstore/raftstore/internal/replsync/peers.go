package replsync

import (
	"context"

	"dfs/blockstore"
	"dfs/wal"
)

// PeerBlock is a block as a replica holds it.
type PeerBlock struct {
	Data    []byte // 4096 bytes, or nil if the block is absent
	Present bool
	Applied uint64 // the replica's applied index when it read the block
	// Unproven is set only by FetchSuspect, if Data is damaged or comes from a replica that is copying. Such data
	// counts only if it matches a checksum.
	Unproven bool
}

// PeerUsage describes a replica's disk.
type PeerUsage struct {
	Used uint64 // bytes of the host's disk that the replica's device uses for blocks
	Free uint64 // bytes free there
	FSID string // identifies the host file system; replicas with the same one share its free space
	// LogToCome is how much of Free the log and the device's double-write area may still take.
	LogToCome uint64
	// Unreclaimed is the number of blocks of deleted snapshots that the replica still stores.
	Unreclaimed uint64
}

// PeerFetcher reads from other replicas; addr is a node's host:port. Package blockrpc implements it over gRPC. Only
// ctx bounds a call. Errors: KindUnavailable, KindNotReached (the replica has not applied minApplied), KindCorrupt (it
// has no good copy).
type PeerFetcher interface {
	// FetchChunks lists up to max chunks in ascending order, starting after the given one or at the first if that is
	// nil. It also returns the replica's applied index after the listing.
	FetchChunks(ctx context.Context, addr string, after *blockstore.ChunkID, max int) ([]blockstore.ChunkInfo, uint64, error)
	// FetchChunk returns one verified chunk, which is empty if it has no blocks, and the applied index after the read.
	FetchChunk(ctx context.Context, addr string, id blockstore.ChunkID, minApplied uint64) (blockstore.ChunkData, uint64, error)
	// FetchBlock returns one verified block.
	FetchBlock(ctx context.Context, addr string, block wal.Addr, minApplied uint64) (PeerBlock, error)
	// AppliedIndex returns the index at which the replica may be read.
	AppliedIndex(ctx context.Context, addr string) (uint64, error)
	// Usage describes the replica's disk.
	Usage(ctx context.Context, addr string) (PeerUsage, error)
}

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
