package away

import (
	"slices"
	"testing"
)

func TestFewestPrefersTheLongestAbsent(t *testing.T) {
	held := map[uint64]int{1: 5, 2: 0, 3: 20, 4: 5}
	for lacking, want := range map[int][]uint64{0: nil, 5: {1}, 6: {3}, 25: {1, 3}, 30: {1, 3, 4}, 31: nil} {
		got := Fewest([]uint64{1, 2, 3, 4}, func(staying []uint64) bool {
			freed := 30
			for _, writer := range staying {
				freed -= held[writer]
			}
			return freed >= lacking
		})
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("for %d: got %v, want %v", lacking, got, want)
		}
	}
}
