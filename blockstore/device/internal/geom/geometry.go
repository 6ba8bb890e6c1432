// Package geom is the arithmetic of chunks and their slots. Slot i of a chunk is its block i.
package geom

import (
	"math"

	"dfs/blockstore"
	"dfs/wal"
)

// The arithmetic of chunks within a device; blockstore.ChunkID states what they are.
const (
	SmallBlocks = blockstore.FirstChunkBlocks // blocks of chunk 0, and of a small window
	LargeBlocks = blockstore.ChunkBlocks      // blocks of a large window
)

// ChunkOf returns the chunk that holds block.
func ChunkOf(vdisk, block uint64) blockstore.ChunkID {
	return blockstore.ChunkOf(wal.Addr{VDisk: vdisk, Block: block})
}

// ChunkFirst returns the first block of chunk n.
func ChunkFirst(n uint64) uint64 { return blockstore.ChunkID{Chunk: n}.Span().Block }

// ChunkBlocks returns the number of blocks of chunk n.
func ChunkBlocks(n uint64) int { return int(blockstore.ChunkID{Chunk: n}.Span().Count) }

// ChunkMax is the greatest chunk number there is.
const ChunkMax = math.MaxUint64/LargeBlocks + 1

// SpanValid tells whether s ends within the block numbers.
func SpanValid(s wal.Span) bool { return s.Count <= math.MaxUint64-s.Block }

// Piece is the part of a span that lies in one chunk: slots [lo, hi) of it.
type Piece struct {
	ID     blockstore.ChunkID
	Lo, Hi int
}

// Whole tells whether p covers its chunk.
func (p Piece) Whole() bool { return p.Lo == 0 && p.Hi == ChunkBlocks(p.ID.Chunk) }

// PieceIn returns the part of s in chunk n, which s must touch.
func PieceIn(s wal.Span, n uint64) Piece {
	first, count := ChunkFirst(n), uint64(ChunkBlocks(n))
	p := Piece{ID: blockstore.ChunkID{VDisk: s.VDisk, Chunk: n}, Hi: int(count)}
	if s.Block > first {
		p.Lo = int(s.Block - first)
	}
	if end := s.Block + s.Count; end-first < count {
		p.Hi = int(end - first)
	}
	return p
}

// PieceAt returns the piece that is one block.
func PieceAt(a wal.Addr) Piece {
	id := ChunkOf(a.VDisk, a.Block)
	slot := int(a.Block - ChunkFirst(id.Chunk))
	return Piece{ID: id, Lo: slot, Hi: slot + 1}
}

// ChunkSpan returns the first and last chunk that s touches. s must be valid and not empty.
func ChunkSpan(s wal.Span) (lo, hi uint64) {
	return ChunkOf(s.VDisk, s.Block).Chunk, ChunkOf(s.VDisk, s.Block+s.Count-1).Chunk
}

// Less orders chunks by vdisk, then number.
func Less(a, b blockstore.ChunkID) bool { return a.Compare(b) < 0 }
