package geom

import (
	"math"
	"math/rand/v2"
	"testing"

	"dfs/wal"
)

// TestGeometry checks the arithmetic against the words of blockstore.ChunkID.
func TestGeometry(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	for i := range 20000 {
		block := uint64(i)
		if i >= 5000 {
			block = rnd.Uint64() >> rnd.IntN(64)
		}
		c := ChunkOf(3, block)
		first, n := ChunkFirst(c.Chunk), uint64(ChunkBlocks(c.Chunk))
		if c.VDisk != 3 || block < first || block-first >= n || c.Chunk > ChunkMax {
			t.Fatalf("block %d is given to chunk %d: %d blocks from %d", block, c.Chunk, n, first)
		}
		if c.Chunk > 0 && ChunkFirst(c.Chunk-1)+uint64(ChunkBlocks(c.Chunk-1)) != first {
			t.Fatalf("chunk %d does not follow the one before", c.Chunk)
		}
	}
	if ChunkFirst(2) != 256 || ChunkBlocks(0) != 16 || ChunkBlocks(1) != 240 || ChunkFirst(5) != 4*256 || ChunkOf(0, math.MaxUint64).Chunk != ChunkMax {
		t.Fatal("not the geometry of the contract")
	}
}

// TestPieces checks that the pieces of a span are the span.
func TestPieces(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		s := wal.Span{VDisk: 1, Block: rnd.Uint64N(2000), Count: 1 + rnd.Uint64N(2000)}
		if rnd.IntN(10) == 0 {
			s.Block += math.MaxUint64 - 5000
		}
		lo, hi := ChunkSpan(s)
		next := s.Block
		for n := lo; n <= hi; n++ {
			p := PieceIn(s, n)
			if p.Lo >= p.Hi || p.Hi > ChunkBlocks(n) || ChunkFirst(n)+uint64(p.Lo) != next || p.Whole() != (p.Hi-p.Lo == ChunkBlocks(n)) {
				t.Fatalf("span %+v, chunk %d: %+v", s, n, p)
			}
			next += uint64(p.Hi - p.Lo)
		}
		if next != s.Block+s.Count {
			t.Fatalf("span %+v ends at %d", s, next)
		}
	}
}
