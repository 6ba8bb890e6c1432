package slot

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestOnlyShardsHaveCodes(t *testing.T) {
	want := []uint64{0, 16, 17, 18, 19, 24, 25, 26, 27, 28, 32, 33, 34, 35, 36, 37}
	var codes []uint64
	for s := range Shards() {
		if s != ShardOf(s.Width(), s.Index()) {
			t.Errorf("shard %v is not that of its width and index", s)
		}
		codes = append(codes, s.Code())
	}
	if !slices.Equal(codes, want) {
		t.Errorf("the codes are %v, want %v", codes, want)
	}
	for _, high := range []uint64{0, 1 << 11, math.MaxUint64 - 255} {
		for code := high; code-high < 256; code++ {
			if s, valid := ShardFrom(code); valid != slices.Contains(want, code) || valid && s.Code() != code {
				t.Errorf("code %d is shard %v, valid: %v", code, s, valid)
			}
		}
	}
}

func TestEachBlockLiesInOneDataShard(t *testing.T) {
	for width := 1; width <= WidthMax; width++ {
		for block := range PieceBlocks {
			for index := range width {
				s, want := ShardOf(width, index), Mask(0)
				if index == block%width {
					want = 1 << (block / width)
				}
				if rows := s.Rows(1 << block); rows != want || want != 0 && s.Blocks(rows) != 1<<block {
					t.Fatalf("block %d has the rows %b in shard %v", block, rows, s)
				}
			}
		}
	}
}

func TestParityHasEachRowThatHasData(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		mask := Mask(random.Uint64() & random.Uint64() & random.Uint64())
		for width := 2; width <= WidthMax; width++ {
			var rows, blocks Mask
			for index := range width {
				rows |= ShardOf(width, index).Rows(mask)
			}
			for index := range width {
				blocks |= ShardOf(width, index).Blocks(rows)
			}
			if p := ShardOf(width, width+1); p.Rows(mask) != rows || p.Blocks(rows) != blocks {
				t.Fatalf("mask %b: shard %v has the rows %b, of the blocks %b", mask, p, p.Rows(mask), p.Blocks(rows))
			}
		}
	}
}

// The sizes fix each slot's offset in a file.
func TestSizesOfShards(t *testing.T) {
	want := []int{65, 33, 33, 33, 33, 23, 22, 22, 23, 23, 17, 17, 17, 17, 17, 17}
	for i, s := range slices.Collect(Shards()) {
		rows := s.Rows(Run(0, 30)) | s.Rows(Run(30, PieceBlocks))
		if s.SlotBlocks() != want[i] || s.Rows(Full) != rows || rows != Run(0, want[i]-1) {
			t.Errorf("shard %v has %d blocks, and the rows %b", s, s.SlotBlocks(), s.Rows(Full))
		}
	}
}

func TestARowPassesOnlyInItsPlace(t *testing.T) {
	data, info := make([]byte, BlockSize), Info{Ref: Ref{1, 2}, Owner: Owner{3, 4}, Mask: Full}
	sameBytes := func(int) []byte { return data }
	seen := map[uint32]bool{}
	for block := range PieceBlocks {
		seen[info.Sum(block, data)] = true
	}
	for s := range Shards() {
		if !s.IsParity() {
			continue
		}
		h := Head{Info: info, Shard: s}
		h.SetParitySums(sameBytes)
		for _, row := range h.Rows().All() {
			if seen[h.ParitySums[row]] {
				t.Errorf("row %d of shard %v has the checksum of another place", row, s)
			}
			seen[h.ParitySums[row]] = true
		}
		h.ParitySums[5]++
		if bad := h.Check(h.Rows(), sameBytes); bad != 1<<5 {
			t.Errorf("shard %v has the bad rows %b", s, bad)
		}
	}
}
