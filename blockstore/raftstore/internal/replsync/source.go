package replsync

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/internal/base/errors"
)

// Source is the serving side of Fetcher. While others list and fetch chunks, it defers log compaction.
type Source struct {
	node         blockstore.NodeID
	dev          blockstore.Device
	applier      *applier.Applier
	keepLog      func() // defers log compaction for a while
	copier       *Copier
	repairer     *Repairer
	waitReadable func(ctx context.Context, index uint64) error
}

// chunksPageMax bounds the chunks in one listing.
const chunksPageMax = 4096

// ServeStacks serves Fetcher.FetchStacks.
func (s *Source) ServeStacks(ctx context.Context, after *blockstore.ChunkID,
	limit int) ([]blockstore.ChunkInfo, uint64, error) {
	if err := s.waitReadable(ctx, 0); err != nil {
		return nil, 0, err
	}
	s.keepLog()
	list, err := s.dev.Stacks(after, min(limit, chunksPageMax))
	if err != nil {
		return nil, 0, err
	}
	return list, s.applier.UpperBound(), nil
}

// ServeChunk serves Fetcher.FetchChunk.
func (s *Source) ServeChunk(ctx context.Context, id blockstore.ChunkID,
	minApplied uint64) (blockstore.ChunkData, uint64, error) {
	q := LayerRequest{Chunk: id, MinApplied: minApplied}
	l, err := s.verifiedLayer(ctx, q, func() (blockstore.Layer, []blockstore.BadBlock, error) {
		c, bad, err := s.dev.ReadChunk(id)
		return blockstore.Layer{ChunkData: c}, bad, err
	})
	return l.ChunkData, l.Applied, err
}

// ServeLayer reads one layer for Fetcher.FetchLayers.
func (s *Source) ServeLayer(ctx context.Context, q LayerRequest) (PeerLayer, error) {
	return s.verifiedLayer(ctx, q, func() (blockstore.Layer, []blockstore.BadBlock, error) {
		return s.dev.ReadLayer(q.Chunk, q.From)
	})
}

// verifiedLayer reads a layer and has its damaged blocks repaired.
func (s *Source) verifiedLayer(ctx context.Context, q LayerRequest, read applier.LayerRead) (PeerLayer, error) {
	if err := s.waitReadable(ctx, q.MinApplied); err != nil {
		return PeerLayer{}, err
	}
	s.keepLog()
	lost := map[version]error{}
	for try := 0; ; try++ {
		l, bad, err := s.applier.ReadLayer(read)
		if err == nil {
			err = s.repairer.sync() // the caller may overwrite the copies that the repairs came from
		}
		if err != nil {
			return PeerLayer{}, err
		}
		needsRepair := func(b blockstore.BadBlock) bool { return !q.WithLost || lost[versionOf(b)] == nil }
		if !slices.ContainsFunc(bad, needsRepair) {
			out := PeerLayer{Layer: l}
			out.Lost = bitmapOf(bad, q.Chunk)
			s.applier.Paused(func(st *blockstore.State) { out.Applied, out.LastDeletion = s.applier.Applied(), st.LastDeletion() })
			return out, nil
		}
		if try == Retries {
			return PeerLayer{}, errors.New(errors.KindCorrupt, "chunk %v is damaged on node %s: copy it from another", q.Chunk, s.node)
		}
		clear(lost)
		s.repairer.repairEach(ctx, bad, lost)
		for _, err := range lost {
			if !q.WithLost || ctx.Err() != nil {
				return PeerLayer{}, err
			}
		}
	}
}

// bitmapOf returns the bitmap of a chunk's bad blocks, or nil if there are none.
func bitmapOf(bad []blockstore.BadBlock, id blockstore.ChunkID) []byte {
	if len(bad) == 0 {
		return nil
	}
	span := id.Span()
	out := make([]byte, (span.Count+7)/8)
	for _, b := range bad {
		i := b.Block - span.Block
		out[i/8] |= 1 << (i % 8)
	}
	return out
}

// ServeApplied serves Fetcher.AppliedIndex.
func (s *Source) ServeApplied(ctx context.Context) (uint64, error) {
	if err := s.waitReadable(ctx, 0); err != nil {
		return 0, err
	}
	return s.applier.UpperBound(), nil
}
