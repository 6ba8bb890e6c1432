package blockstore

import (
	"cmp"

	"dfs/wal"
)

// Sizes of chunks, in blocks; see ChunkID.
const (
	FirstChunkBlocks = 16  // of chunk 0; chunk 1 has the rest of ChunkBlocks
	ChunkBlocks      = 256 // of all others
)

// ChunkOf is the chunk that holds block a.
func ChunkOf(a wal.Addr) ChunkID {
	if a.Block < FirstChunkBlocks {
		return ChunkID{VDisk: a.VDisk}
	}
	return ChunkID{VDisk: a.VDisk, Chunk: a.Block/ChunkBlocks + 1}
}

// Compare orders chunks as they are listed, by vdisk and then by number: -1, 0 or +1.
func (id ChunkID) Compare(other ChunkID) int {
	return cmp.Or(cmp.Compare(id.VDisk, other.VDisk), cmp.Compare(id.Chunk, other.Chunk))
}

// Span is the blocks of the chunk.
func (id ChunkID) Span() wal.Span {
	switch id.Chunk {
	case 0:
		return wal.Span{VDisk: id.VDisk, Block: 0, Count: FirstChunkBlocks}
	case 1:
		return wal.Span{VDisk: id.VDisk, Block: FirstChunkBlocks, Count: ChunkBlocks - FirstChunkBlocks}
	}
	return wal.Span{VDisk: id.VDisk, Block: (id.Chunk - 1) * ChunkBlocks, Count: ChunkBlocks}
}
