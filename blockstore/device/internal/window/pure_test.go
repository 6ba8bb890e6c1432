package window

import (
	"math/rand/v2"
	"testing"
)

func TestSums(t *testing.T) {
	a, b := make([]byte, blockSize), make([]byte, blockSize)
	b[7] = 1
	seen := map[uint32]bool{BlockSum(1, 2, a): true, BlockSum(2, 1, a): true, BlockSum(1, 3, a): true, BlockSum(1, 2, b): true}
	if len(seen) != 4 || seen[SumAbsent] || seen[suspectMask] {
		t.Fatal("sums do not tell content and address apart")
	}
	s := BlockSum(1, 2, a)
	for _, c := range []struct {
		stored uint32
		want   Fit
	}{{s, fits}, {s ^ suspectMask, fitsInPart}, {s ^ 1, Unfit}} {
		if got := compareSum(c.stored, s); got != c.want {
			t.Errorf("%x: %d", c.stored, got)
		}
	}
}

func TestBitmap(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 3))
	var b bitmap
	in := map[uint64]bool{}
	for range 5000 {
		if rnd.IntN(5) > 1 {
			n := b.take()
			for i := range n {
				if !in[i] {
					t.Fatalf("took %d with %d free", n, i)
				}
			}
			if in[n] {
				t.Fatalf("took %d twice", n)
			}
			in[n] = true
		} else if n := rnd.Uint64N(300); in[n] {
			b.release(n)
			delete(in, n)
		}
	}
	const end = 5000
	next := uint64(0)
	err := b.freeRuns(end, func(lo, hi uint64) error {
		for ; next < lo; next++ {
			if !in[next] {
				t.Fatalf("%d is not told free", next)
			}
		}
		for ; next < hi; next++ {
			if in[next] {
				t.Fatalf("%d is told free", next)
			}
		}
		return nil
	})
	if err != nil || next != end {
		t.Fatal(next, err)
	}
}

// TestPlaces checks that windows do not overlap across the borders of files.
func TestPlaces(t *testing.T) {
	for c := range classes {
		size := int64(c.Blocks()) * blockSize
		per := uint64(fileBytesMax / size)
		for _, n := range []uint64{0, 1, per - 1, per, per + 1, 5*per + 3} {
			w := MakeID(c, n)
			at := w.place()
			if w.Class() != c || w.Number() != n || at.file != int(n/per) || at.data != int64(n%per)*size || at.data+size > fileBytesMax || at.sum != at.data/blockSize*SumSize {
				t.Errorf("window %x lies at %+v", w, at)
			}
		}
	}
}
