package blockrpc

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/internal/reuse"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/blockpb"
	"dfs/wal"
)

// PeerSource is what a node tells the others; see raftstore.PeerFetcher.
type PeerSource interface {
	HashSource
	ServeChunk(ctx context.Context, id blockstore.ChunkID, minApplied uint64) (blockstore.ChunkData, uint64, error)
	ServeVersion(ctx context.Context, q raftstore.VersionRequest) (raftstore.PeerBlock, error)
	ServeApplied(ctx context.Context) (uint64, error)
	ServeUsage(ctx context.Context) (raftstore.PeerUsage, error)
}

var (
	_ PeerSource            = (*raftstore.Node)(nil)
	_ raftstore.PeerFetcher = (*Peers)(nil)
)

// peerServer is the service Peer.
type peerServer struct {
	blockpb.UnimplementedPeerServer
	src PeerSource
}

var _ blockpb.PeerServer = (*peerServer)(nil)

// FetchChunks lists chunks.
func (p *peerServer) FetchChunks(ctx context.Context, in *blockpb.FetchChunksRequest) (*blockpb.FetchChunksResponse, error) {
	var after *blockstore.ChunkID
	if in.After != nil {
		after = &blockstore.ChunkID{VDisk: in.After.Vdisk, Chunk: in.After.Chunk}
	}
	if in.Max == 0 {
		return nil, errors.New(errors.KindInvalid, "a list of no chunks was asked for")
	}
	list, applied, err := p.src.ServeStacks(ctx, after, int(min(in.Max, 1<<16)))
	if err != nil {
		return nil, err
	}
	out := &blockpb.FetchChunksResponse{Applied: applied, Chunks: make([]*blockpb.ChunkInfo, len(list))}
	for i, c := range list {
		out.Chunks[i] = &blockpb.ChunkInfo{Vdisk: c.VDisk, Chunk: c.Chunk, LastIndex: c.LastIndex}
	}
	return out, nil
}

// FetchChunk gives layers of a chunk, or its live view.
func (p *peerServer) FetchChunk(ctx context.Context, in *blockpb.FetchChunkRequest) (*blockpb.FetchChunkResponse, error) {
	id := blockstore.ChunkID{VDisk: in.GetId().GetVdisk(), Chunk: in.GetId().GetChunk()}
	if !in.Layers {
		c, applied, err := p.src.ServeChunk(ctx, id, in.MinApplied)
		if err != nil {
			return nil, err
		}
		return &blockpb.FetchChunkResponse{LastIndex: c.LastIndex, Applied: applied, Present: c.Present, Data: c.Data}, nil
	}
	read := func(from blockstore.View) (raftstore.PeerLayer, error) {
		return p.src.ServeLayer(ctx,
			raftstore.LayerRequest{Chunk: id, From: from, MinApplied: in.MinApplied, WithLost: in.TakeLost})
	}
	layers, err := reuse.Serve(reuse.Digests{Salt: in.Salt, List: in.Digests}, blockstore.View(in.From), read)
	if err != nil {
		return nil, err
	}
	out := layerToWire(layers[0])
	for _, l := range layers[1:] {
		out.Following = append(out.Following, layerToWire(l))
	}
	return out, nil
}

func layerToWire(l reuse.Layer) *blockpb.FetchChunkResponse {
	return &blockpb.FetchChunkResponse{LastIndex: l.LastIndex, Applied: l.Applied, Present: l.Present, Data: l.Data, Lost: l.Lost,
		Holes: l.Holes, Birth: uint64(l.Birth), Next: uint64(l.Next), LastDeletion: l.LastDeletion,
		Refs: l.Refs, Checksum: uint64(l.Checksum)}
}

func layerFromWire(in *blockpb.FetchChunkResponse, id blockstore.ChunkID, from blockstore.View) reuse.Layer {
	out := reuse.Layer{Refs: in.Refs, Checksum: uint32(in.Checksum)}
	out.ChunkID, out.From = id, from
	out.LastIndex, out.Present, out.Data, out.Lost = in.LastIndex, in.Present, in.Data, in.Lost
	out.Holes, out.Birth, out.Next = in.Holes, blockstore.View(in.Birth), blockstore.View(in.Next)
	out.Applied, out.LastDeletion = in.Applied, in.LastDeletion
	return out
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
	return p.src.ServeVersion(ctx, raftstore.VersionRequest{
		Block: wal.Addr{VDisk: in.GetVdisk(), Block: in.GetBlock()}, LastIndex: in.GetMinApplied(),
		View: blockstore.View(version.GetView()), Applied: version.GetRequesterApplied(), Suspect: suspect})
}

// FetchBlock gives one block.
func (p *peerServer) FetchBlock(ctx context.Context, in *blockpb.FetchBlockRequest) (*blockpb.FetchBlockResponse, error) {
	b, err := p.serveBlock(ctx, in, false)
	if err != nil {
		return nil, err
	}
	return &blockpb.FetchBlockResponse{Present: b.Present, Data: b.Data, Applied: b.Applied}, nil
}

// FetchSuspect gives one block, be it suspect.
func (p *peerServer) FetchSuspect(ctx context.Context, in *blockpb.FetchSuspectRequest) (*blockpb.FetchSuspectResponse, error) {
	b, err := p.serveBlock(ctx, in, true)
	if err != nil {
		return nil, err
	}
	return &blockpb.FetchSuspectResponse{Present: b.Present, Data: b.Data, Applied: b.Applied, Copying: b.Unproven}, nil
}

// AppliedIndex tells what this node has applied.
func (p *peerServer) AppliedIndex(ctx context.Context, _ *blockpb.AppliedIndexRequest) (*blockpb.AppliedIndexResponse, error) {
	applied, err := p.src.ServeApplied(ctx)
	if err != nil {
		return nil, err
	}
	return &blockpb.AppliedIndexResponse{Applied: applied}, nil
}

// Usage tells how full this node is.
func (p *peerServer) Usage(ctx context.Context, _ *blockpb.UsageRequest) (*blockpb.UsageResponse, error) {
	u, err := p.src.ServeUsage(ctx)
	if err != nil {
		return nil, err
	}
	return &blockpb.UsageResponse{UsedBytes: u.Used, FreeBytes: u.Free, Fsid: u.FSID,
		UnreclaimedBlocks: u.Unreclaimed, OfferBlocks: u.Offer, OfferMaxBlocks: u.OfferMax}, nil
}

// Peers asks other nodes: raftstore.PeerFetcher over the connections of a
// cluster.Cluster. Safe for concurrent use; it starts nothing.
type Peers struct {
	cluster *cluster.Cluster
	own     func() string
}

// NewPeers makes Peers; cl stays the caller's to close. own tells the id of the node's cluster, "" before it has one: what a node of another
// cluster answers is an error of KindUnavailable.
func NewPeers(cl *cluster.Cluster, own func() string) *Peers { return &Peers{cl, own} }

func (p *Peers) client(addr string) (blockpb.PeerClient, error) {
	if id := p.own(); id != "" {
		p.cluster.SetID(id)
	}
	cc, err := p.cluster.Conn(addr)
	if err != nil {
		return nil, err
	}
	return blockpb.NewPeerClient(cc), nil
}

// FetchStacks implements raftstore.PeerFetcher.
func (p *Peers) FetchStacks(ctx context.Context, addr string, after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, uint64, error) {
	cl, err := p.client(addr)
	if err != nil {
		return nil, 0, err
	}
	if limit <= 0 {
		return nil, 0, errors.New(errors.KindInvalid, "a list of %d chunks was asked for", limit)
	}
	req := &blockpb.FetchChunksRequest{Max: uint32(min(limit, 1<<16)), Stacks: true}
	if after != nil {
		req.After = &blockpb.ChunkID{Vdisk: after.VDisk, Chunk: after.Chunk}
	}
	in, err := cl.FetchChunks(ctx, req)
	if err != nil {
		return nil, 0, err
	}
	out := make([]blockstore.ChunkInfo, len(in.Chunks))
	for i, c := range in.Chunks {
		out[i] = blockstore.ChunkInfo{ChunkID: blockstore.ChunkID{VDisk: c.Vdisk, Chunk: c.Chunk}, LastIndex: c.LastIndex}
	}
	return out, in.Applied, nil
}

// FetchChunk implements raftstore.PeerFetcher.
func (p *Peers) FetchChunk(ctx context.Context, addr string, id blockstore.ChunkID, minApplied uint64) (blockstore.ChunkData, uint64, error) {
	reply, err := p.fetchLayers(ctx, addr, raftstore.LayerRequest{Chunk: id, MinApplied: minApplied}, reuse.Digests{}, false)
	if err != nil {
		return blockstore.ChunkData{}, 0, err
	}
	return reply[0].ChunkData, reply[0].Applied, nil
}

// FetchLayers implements raftstore.PeerFetcher.
func (p *Peers) FetchLayers(ctx context.Context, addr string, q raftstore.LayerRequest,
	have reuse.Digests) ([]reuse.Layer, error) {
	return p.fetchLayers(ctx, addr, q, have, true)
}

// fetchLayers fetches the live view as a single layer, unless layers is set.
func (p *Peers) fetchLayers(ctx context.Context, addr string, q raftstore.LayerRequest, have reuse.Digests,
	layers bool) ([]reuse.Layer, error) {
	cl, err := p.client(addr)
	if err != nil {
		return nil, err
	}
	in, err := cl.FetchChunk(ctx, &blockpb.FetchChunkRequest{Id: &blockpb.ChunkID{Vdisk: q.Chunk.VDisk, Chunk: q.Chunk.Chunk},
		MinApplied: q.MinApplied, TakeLost: q.WithLost, Layers: layers, From: uint64(q.From),
		Digests: have.List, Salt: have.Salt})
	if err != nil {
		return nil, err
	}
	if in.Applied < q.MinApplied {
		return nil, errors.New(errors.KindNotReached, "the node at %s has applied %d, not %d", addr, in.Applied, q.MinApplied)
	}
	out := []reuse.Layer{layerFromWire(in, q.Chunk, q.From)}
	for below, l := range in.Following {
		out = append(out, layerFromWire(l, q.Chunk, out[below].Next))
	}
	return out, nil
}

// FetchVersion implements raftstore.PeerFetcher.
func (p *Peers) FetchVersion(ctx context.Context, addr string, q raftstore.VersionRequest) (raftstore.PeerBlock, error) {
	cl, err := p.client(addr)
	if err != nil {
		return raftstore.PeerBlock{}, err
	}
	version := &blockpb.BlockVersion{View: uint64(q.View), RequesterApplied: q.Applied}
	if q.Suspect {
		in, err := cl.FetchSuspect(ctx,
			&blockpb.FetchSuspectRequest{Vdisk: q.Block.VDisk, Block: q.Block.Block, MinApplied: q.LastIndex, Version: version})
		if err != nil {
			return raftstore.PeerBlock{}, err
		}
		b := raftstore.PeerBlock{Data: in.Data, Present: in.Present, Applied: in.Applied, Unproven: in.Copying}
		return peerBlock(addr, b, q.LastIndex)
	}
	in, err := cl.FetchBlock(ctx,
		&blockpb.FetchBlockRequest{Vdisk: q.Block.VDisk, Block: q.Block.Block, MinApplied: q.LastIndex, Version: version})
	if err != nil {
		return raftstore.PeerBlock{}, err
	}
	return peerBlock(addr, raftstore.PeerBlock{Data: in.Data, Present: in.Present, Applied: in.Applied}, q.LastIndex)
}

// peerBlock checks what the node at addr sent.
func peerBlock(addr string, b raftstore.PeerBlock, minApplied uint64) (raftstore.PeerBlock, error) {
	if b.Present != (len(b.Data) == wal.BlockSize) || (!b.Present && len(b.Data) > 0) {
		return raftstore.PeerBlock{}, errors.New(errors.KindCorrupt, "the node at %s sent a block of %d bytes", addr, len(b.Data))
	}
	if !b.Unproven && b.Applied < minApplied {
		return raftstore.PeerBlock{}, errors.New(errors.KindNotReached, "the node at %s has applied %d, not %d", addr, b.Applied, minApplied)
	}
	return b, nil
}

// AppliedIndex implements raftstore.PeerFetcher.
func (p *Peers) AppliedIndex(ctx context.Context, addr string) (uint64, error) {
	cl, err := p.client(addr)
	if err != nil {
		return 0, err
	}
	in, err := cl.AppliedIndex(ctx, &blockpb.AppliedIndexRequest{})
	return in.GetApplied(), err
}

// Usage implements raftstore.PeerFetcher.
func (p *Peers) Usage(ctx context.Context, addr string) (raftstore.PeerUsage, error) {
	cl, err := p.client(addr)
	if err != nil {
		return raftstore.PeerUsage{}, err
	}
	in, err := cl.Usage(ctx, &blockpb.UsageRequest{})
	return raftstore.PeerUsage{Used: in.GetUsedBytes(), Free: in.GetFreeBytes(), FSID: in.GetFsid(),
		Unreclaimed: in.GetUnreclaimedBlocks(), Offer: in.GetOfferBlocks(), OfferMax: in.GetOfferMaxBlocks()}, err
}
