package replsync

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/errors"
	"dfs/wal"
)

// LayerRequest asks a replica for one layer of a chunk; see blockstore.StackDevice.
type LayerRequest struct {
	Chunk      blockstore.ChunkID
	From       blockstore.View
	MinApplied uint64
	WithLost   bool // blocks without a good copy are reported in Lost, and are no error
}

// PeerLayer is a verified layer, and the replica's position in the log after the read.
type PeerLayer struct {
	blockstore.Layer
	Applied      uint64
	LastDeletion uint64 // see blockstore.State.LastDeletion
}

// VersionRequest asks a replica for the version of a block that is damaged on the requester.
type VersionRequest struct {
	Block     wal.Addr
	View      blockstore.View // see blockstore.BadBlock
	LastIndex uint64          // of the block's chunk on the requester
	Applied   uint64          // the requester's applied index
	Suspect   bool            // reply as SuspectFetcher does
}

// LayerFetcher is optional for a PeerFetcher. Without it a replica can neither copy nor repair snapshots.
type LayerFetcher interface {
	// FetchStacks is FetchChunks, but includes the chunks that only snapshots contain.
	FetchStacks(ctx context.Context, addr string, after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, uint64, error)
	// FetchLayer returns one layer. KindStale if the snapshot q.From has been deleted.
	FetchLayer(ctx context.Context, addr string, q LayerRequest) (PeerLayer, error)
	// FetchVersion returns one block, which is verified unless q.Suspect is set.
	FetchVersion(ctx context.Context, addr string, q VersionRequest) (PeerBlock, error)
}

// layerFetcherOf returns f if it is a LayerFetcher, and otherwise an adapter for a cluster without snapshots.
func layerFetcherOf(f PeerFetcher) LayerFetcher {
	if layers, ok := f.(LayerFetcher); ok {
		return layers
	}
	return flatFetcher{f}
}

// flatFetcher presents each chunk of a PeerFetcher as a single layer.
type flatFetcher struct{ peers PeerFetcher }

func (f flatFetcher) FetchStacks(ctx context.Context, addr string, after *blockstore.ChunkID,
	limit int) ([]blockstore.ChunkInfo, uint64, error) {
	return f.peers.FetchChunks(ctx, addr, after, limit)
}

func (f flatFetcher) FetchLayer(ctx context.Context, addr string, q LayerRequest) (l PeerLayer, err error) {
	fetch := f.peers.FetchChunk
	if lost, ok := f.peers.(LostFetcher); ok && q.WithLost {
		fetch = lost.FetchWithLost
	}
	l.ChunkData, l.Applied, err = fetch(ctx, addr, q.Chunk, q.MinApplied)
	return l, err
}

func (f flatFetcher) FetchVersion(ctx context.Context, addr string, q VersionRequest) (PeerBlock, error) {
	suspects, ok := f.peers.(SuspectFetcher)
	switch {
	case q.View != blockstore.Live || q.Suspect && !ok:
		return PeerBlock{}, errors.New(errors.KindNotSupported, "this node cannot fetch that version of a block")
	case q.Suspect:
		return suspects.FetchSuspect(ctx, addr, q.Block, q.LastIndex)
	}
	return f.peers.FetchBlock(ctx, addr, q.Block, q.LastIndex)
}
