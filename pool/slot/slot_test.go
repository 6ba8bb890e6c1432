package slot

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSetAgreesWithAList(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 50 {
		list := random.Perm(1 + random.IntN(PerSegment))
		list = list[:random.IntN(len(list))]
		from := random.IntN(PerSegment)
		to := from + random.IntN(PerSegment-from+1)
		a, b := SetOf(list...), Range(from, to)
		slices.Sort(list)
		if !slices.Equal(slices.Collect(a.All()), list) || a.Count() != len(list) || to > from && b.End() != to {
			t.Fatalf("wrong members or end: %v, [%d, %d)", list, from, to)
		}
		union, minus, both := a.Union(b), a.Minus(b), a.Intersect(b)
		for n := range PerSegment {
			inA, inB := a.Has(n), from <= n && n < to
			if union.Has(n) != (inA || inB) || minus.Has(n) != (inA && !inB) || both.Has(n) != (inA && inB) {
				t.Fatalf("slot %d is wrong with [%d, %d)", n, from, to)
			}
		}
		if minus.Union(both) != a || a.Minus(a) != "" {
			t.Fatal("equal sets are different strings")
		}
	}
}

func TestSumDependsOnThePlace(t *testing.T) {
	zeros, seen := make([]byte, BlockSize), map[uint32]bool{0: true}
	for _, i := range []Info{{}, {Ref: Ref{1, 0}}, {Ref: Ref{0, 1}}, {Owner: Owner{1, 0}}, {Owner: Owner{0, 1}}} {
		for _, block := range Run(0, PieceBlocks).All() {
			seen[i.Sum(block, zeros)] = true
		}
	}
	if len(seen) != 1+5*PieceBlocks {
		t.Errorf("only %d different sums", len(seen)-1)
	}
}

func TestSumsAreThoseOfTheBlocks(t *testing.T) {
	d := Data{Ref: Ref{1, 2}, Owner: Owner{3, 4}, Mask: 1<<63 | 1<<5, Blocks: [][]byte{{1}, {2}}}
	want := [PieceBlocks]uint32{5: d.Sum(5, d.Blocks[0]), 63: d.Sum(63, d.Blocks[1])}
	if got := d.Sums(); got != want {
		t.Errorf("got %x, want %x", got, want)
	}
}
