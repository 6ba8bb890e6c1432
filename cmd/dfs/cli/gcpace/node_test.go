package gcpace

import "testing"

func TestNodePercent(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 100, 96: 100, 192: 50, 4096: percentMin} {
		if got := nodePercentFor(liveMiB << 20); got != want {
			t.Errorf("a live heap of %d MiB may grow by %d%%, want %d%%", liveMiB, got, want)
		}
	}
}
