package blockrpc

import (
	"context"
	"math"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/blockpb"
)

// HashSource is the part of a PeerSource that a comparison reads.
type HashSource interface {
	ServeStacks(ctx context.Context, after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, uint64, error)
	ServeLayer(ctx context.Context, q raftstore.LayerRequest) (raftstore.PeerLayer, error)
}

// hashWalk yields the replies to one request for hashes.
type hashWalk struct {
	src         HashSource
	minApplied  uint64
	skipDamaged bool
	named       []blockstore.ChunkInfo // what is left of the request's own list
	after       *blockstore.ChunkID
	left        uint64 // chunks until the limit
	ended       bool
}

func newHashWalk(src HashSource, in *blockpb.ChunkHashesRequest) (*hashWalk, error) {
	if len(in.Only) > blockpb.NamedChunksMax {
		return nil, errors.New(errors.KindInvalid, "a request names at most %d chunks", blockpb.NamedChunksMax)
	}
	w := &hashWalk{src: src, minApplied: in.MinApplied, skipDamaged: in.SkipDamaged, left: math.MaxUint64}
	if in.Limit > 0 {
		w.left = uint64(in.Limit)
	}
	if in.After != nil {
		w.after = &blockstore.ChunkID{VDisk: in.After.Vdisk, Chunk: in.After.Chunk}
	}
	for _, id := range in.Only {
		w.named = append(w.named, blockstore.ChunkInfo{VDisk: id.Vdisk, Chunk: id.Chunk})
	}
	return w, nil
}

func (w *hashWalk) next(ctx context.Context) (*blockpb.ChunkHashesResponse, error) {
	list, applied, err := w.list(ctx)
	if err != nil {
		return nil, err
	}
	out := &blockpb.ChunkHashesResponse{Index: applied}
	for _, info := range list {
		h, applied, err := hashStack(ctx, w.src, info.ChunkID, w.minApplied)
		if w.skipDamaged && errors.Is(err, errors.KindCorrupt) {
			out.Damaged = append(out.Damaged, &blockpb.ChunkID{Vdisk: info.VDisk, Chunk: info.Chunk})
			continue
		}
		if err != nil {
			return nil, err
		}
		out.Index = applied
		if h != nil {
			out.Chunks = append(out.Chunks, h)
		}
	}
	if w.left == 0 {
		out.StoppedAt = &blockpb.ChunkID{Vdisk: w.after.VDisk, Chunk: w.after.Chunk}
	}
	return out, nil
}

// list returns the chunks of the next reply.
func (w *hashWalk) list(ctx context.Context) (list []blockstore.ChunkInfo, applied uint64, err error) {
	if n := min(len(w.named), hashPage); n > 0 {
		list, w.named = w.named[:n], w.named[n:]
		w.ended = len(w.named) == 0
		return list, 0, nil
	}
	list, applied, err = w.src.ServeStacks(ctx, w.after, int(min(hashPage, w.left)))
	if len(list) > 0 {
		w.after = &list[len(list)-1].ChunkID
	}
	w.left -= uint64(len(list))
	w.ended = len(list) == 0 || w.left == 0
	return list, applied, err
}
