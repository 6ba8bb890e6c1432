package blockrpc

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/errors"
	"dfs/internal/wire/blockpb"
	"dfs/wal"
)

// The calls for layers are the calls for chunks with more fields. A node that ignores those fields has no snapshots, so
// its reply is the right one.

// layerSource is the serving side of raftstore.LayerFetcher.
type layerSource interface {
	ServeStacks(ctx context.Context, after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, uint64, error)
	ServeLayer(ctx context.Context, q raftstore.LayerRequest) (raftstore.PeerLayer, error)
	ServeVersion(ctx context.Context, q raftstore.VersionRequest) (raftstore.PeerBlock, error)
}

var (
	_ layerSource            = (*raftstore.Node)(nil)
	_ raftstore.LayerFetcher = (*Peers)(nil)
)

// layersOf returns src if it has layers and the caller asks for them. Otherwise it returns an adapter that presents the
// live view as a single layer.
func layersOf(src PeerSource, asked bool) layerSource {
	if layers, ok := src.(layerSource); ok && asked {
		return layers
	}
	return liveSource{src}
}

type liveSource struct{ src PeerSource }

func (s liveSource) ServeStacks(ctx context.Context, after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, uint64, error) {
	return s.src.ServeChunks(ctx, after, limit)
}

func (s liveSource) ServeLayer(ctx context.Context, q raftstore.LayerRequest) (l raftstore.PeerLayer, err error) {
	serve := s.src.ServeChunk
	if q.WithLost {
		serve = s.src.ServeWithLost
	}
	l.ChunkData, l.Applied, err = serve(ctx, q.Chunk, q.MinApplied)
	return l, err
}

func (s liveSource) ServeVersion(ctx context.Context, q raftstore.VersionRequest) (raftstore.PeerBlock, error) {
	switch {
	case q.View != blockstore.Live:
		return raftstore.PeerBlock{}, errors.New(errors.KindNotSupported, "this node serves no snapshots")
	case q.Suspect:
		return s.src.ServeSuspect(ctx, q.Block, q.LastIndex)
	}
	return s.src.ServeBlock(ctx, q.Block, q.LastIndex)
}

// blockRequest is FetchBlockRequest or FetchSuspectRequest.
type blockRequest interface {
	GetVdisk() uint64
	GetBlock() uint64
	GetMinApplied() uint64
	GetVersion() *blockpb.BlockVersion
}

func (p *peerServer) serveBlock(ctx context.Context, in blockRequest, suspect bool) (raftstore.PeerBlock, error) {
	version := in.GetVersion()
	return layersOf(p.src, version != nil).ServeVersion(ctx, raftstore.VersionRequest{
		Block: wal.Addr{VDisk: in.GetVdisk(), Block: in.GetBlock()}, LastIndex: in.GetMinApplied(),
		View: blockstore.View(version.GetView()), Applied: version.GetRequesterApplied(), Suspect: suspect})
}

// FetchStacks implements raftstore.LayerFetcher.
func (p *Peers) FetchStacks(ctx context.Context, addr string, after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, uint64, error) {
	return p.fetchChunks(ctx, addr, after, limit, true)
}

// FetchLayer implements raftstore.LayerFetcher.
func (p *Peers) FetchLayer(ctx context.Context, addr string, q raftstore.LayerRequest) (raftstore.PeerLayer, error) {
	return p.fetchLayer(ctx, addr, q, true)
}

// FetchVersion implements raftstore.LayerFetcher.
func (p *Peers) FetchVersion(ctx context.Context, addr string, q raftstore.VersionRequest) (raftstore.PeerBlock, error) {
	version := &blockpb.BlockVersion{View: uint64(q.View), RequesterApplied: q.Applied}
	if q.Suspect {
		return p.fetchSuspect(ctx, addr, q.Block, q.LastIndex, version)
	}
	return p.fetchBlock(ctx, addr, q.Block, q.LastIndex, version)
}
