package device

import (
	"math"

	"dfs/blockstore"
	"dfs/wal"
)

// The arithmetic of chunks within a device; blockstore.ChunkID states what they are.
const (
	blockSize = wal.BlockSize

	smallBlocks = blockstore.FirstChunkBlocks // blocks of chunk 0, and of a small window
	largeBlocks = blockstore.ChunkBlocks      // blocks of a large window
)

// chunkOf returns the chunk that holds block.
func chunkOf(vdisk, block uint64) blockstore.ChunkID {
	return blockstore.ChunkOf(wal.Addr{VDisk: vdisk, Block: block})
}

// chunkFirst returns the first block of chunk n.
func chunkFirst(n uint64) uint64 { return blockstore.ChunkID{Chunk: n}.Span().Block }

// chunkBlocks returns the number of blocks of chunk n.
func chunkBlocks(n uint64) int { return int(blockstore.ChunkID{Chunk: n}.Span().Count) }

// chunkMax is the greatest chunk number there is.
const chunkMax = math.MaxUint64/largeBlocks + 1

// spanValid tells whether s ends within the block numbers.
func spanValid(s wal.Span) bool { return s.Count <= math.MaxUint64-s.Block }

// piece is the part of a span that lies in one chunk: slots [lo, hi) of it.
type piece struct {
	id     blockstore.ChunkID
	lo, hi int
}

// whole tells whether p covers its chunk.
func (p piece) whole() bool { return p.lo == 0 && p.hi == chunkBlocks(p.id.Chunk) }

// pieceIn returns the part of s in chunk n, which s must touch.
func pieceIn(s wal.Span, n uint64) piece {
	first, count := chunkFirst(n), uint64(chunkBlocks(n))
	p := piece{id: blockstore.ChunkID{VDisk: s.VDisk, Chunk: n}, hi: int(count)}
	if s.Block > first {
		p.lo = int(s.Block - first)
	}
	if end := s.Block + s.Count; end-first < count {
		p.hi = int(end - first)
	}
	return p
}

// pieceAt returns the piece that is one block.
func pieceAt(a wal.Addr) piece {
	id := chunkOf(a.VDisk, a.Block)
	slot := int(a.Block - chunkFirst(id.Chunk))
	return piece{id: id, lo: slot, hi: slot + 1}
}

// chunkSpan returns the first and last chunk that s touches. s must be valid and not empty.
func chunkSpan(s wal.Span) (lo, hi uint64) {
	return chunkOf(s.VDisk, s.Block).Chunk, chunkOf(s.VDisk, s.Block+s.Count-1).Chunk
}

// less orders chunks by vdisk, then number.
func less(a, b blockstore.ChunkID) bool { return a.Compare(b) < 0 }
