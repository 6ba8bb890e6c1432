package replsync

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/errors"
	"dfs/wal"
)

// sourceDevice is the part of blockstore.Device that serves other replicas.
type sourceDevice interface {
	applier.ChunkReader
	Chunks(after *blockstore.ChunkID, max int) ([]blockstore.ChunkInfo, error)
	Read(span wal.Span, dst, present []byte) (bad []blockstore.BadBlock, err error)
	Peek(a wal.Addr, dst []byte) (present bool, err error)
}

// Source is the serving side of PeerFetcher. While others list and fetch chunks, it defers log compaction.
type Source struct {
	node         blockstore.NodeID
	dev          sourceDevice
	applier      *applier.Applier
	hold         *raftlog.DeleteHold
	copier       *Copier
	repairer     *Repairer
	waitReadable func(ctx context.Context, index uint64) error
}

// chunksPageMax bounds the chunks in one listing.
const chunksPageMax = 4096

// Chunks serves PeerFetcher.FetchChunks.
func (s *Source) Chunks(ctx context.Context, after *blockstore.ChunkID, max int) ([]blockstore.ChunkInfo, uint64, error) {
	if err := s.waitReadable(ctx, 0); err != nil {
		return nil, 0, err
	}
	s.hold.Renew()
	list, err := s.dev.Chunks(after, min(max, chunksPageMax))
	if err != nil {
		return nil, 0, err
	}
	return list, s.applier.UpperBound(), nil
}

// Chunk serves PeerFetcher.FetchChunk, or LostFetcher.FetchWithLost if withLost is set.
func (s *Source) Chunk(ctx context.Context, id blockstore.ChunkID, minApplied uint64,
	withLost bool) (blockstore.ChunkData, uint64, error) {
	if err := s.waitReadable(ctx, minApplied); err != nil {
		return blockstore.ChunkData{}, 0, err
	}
	s.hold.Renew()
	lost := map[wal.Addr]error{}
	for try := 0; ; try++ {
		c, bad, err := s.applier.ReadChunk(s.dev, id)
		if err == nil {
			err = s.repairer.sync() // the caller may overwrite the copies that the repairs came from
		}
		if err != nil {
			return blockstore.ChunkData{}, 0, err
		}
		needsRepair := func(b blockstore.BadBlock) bool { return !withLost || lost[b.Addr] == nil }
		if !slices.ContainsFunc(bad, needsRepair) {
			c.Lost = bitmapOf(bad, id)
			return c, s.applier.UpperBound(), nil
		}
		if try == Retries {
			return blockstore.ChunkData{}, 0, errors.New(errors.KindCorrupt,
				"chunk %v is damaged on node %s: copy it from another", id, s.node)
		}
		clear(lost)
		s.repairer.repairEach(ctx, bad, lost)
		for _, err := range lost {
			if !withLost || ctx.Err() != nil {
				return blockstore.ChunkData{}, 0, err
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

// Suspect serves SuspectFetcher.FetchSuspect.
func (s *Source) Suspect(ctx context.Context, a wal.Addr, minApplied uint64) (PeerBlock, error) {
	if !s.copier.replacing() {
		b, err := s.block(ctx, a, minApplied, true)
		if !errors.Is(err, errors.KindCorrupt) {
			return b, err
		}
	}
	data := make([]byte, wal.BlockSize)
	present, err := s.dev.Peek(a, data)
	if !present {
		data = nil
	}
	return PeerBlock{Unproven: true, Present: present, Data: data}, err
}

// Block serves PeerFetcher.FetchBlock. A block that is damaged here too is KindCorrupt, so that replicas do not ask
// each other in circles. Only agreeOnSuspect is tried, whose requests go to Suspect and cause no further ones.
func (s *Source) Block(ctx context.Context, a wal.Addr, minApplied uint64) (PeerBlock, error) {
	return s.block(ctx, a, minApplied, false)
}

func (s *Source) block(ctx context.Context, a wal.Addr, minApplied uint64, suspect bool) (PeerBlock, error) {
	if err := s.waitReadable(ctx, minApplied); err != nil {
		return PeerBlock{}, err
	}
	b := PeerBlock{Applied: s.applier.Applied()}
	var present [1]byte
	data := make([]byte, wal.BlockSize)
	for agreed := false; ; agreed = true {
		bad, err := s.dev.Read(wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1}, data, present[:])
		if err != nil {
			return PeerBlock{}, err
		}
		if len(bad) == 0 || suspect && bad[0].Suspect {
			break
		}
		if agreed || suspect || !s.repairer.agreeOnSuspect(ctx, bad[0]) {
			return PeerBlock{}, errors.New(errors.KindCorrupt, "block %d of vdisk %d is damaged on node %s, too",
				a.Block, a.VDisk, s.node)
		}
	}
	if b.Present = present[0]&1 != 0; b.Present {
		b.Data = data
	}
	return b, nil
}

// Applied serves PeerFetcher.AppliedIndex.
func (s *Source) Applied(ctx context.Context) (uint64, error) {
	if err := s.waitReadable(ctx, 0); err != nil {
		return 0, err
	}
	return s.applier.UpperBound(), nil
}
