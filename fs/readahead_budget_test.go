package fs

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/pool/slot"
)

func (b *readBudget) inUse() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.reads > 0
}

func TestReadAheadFollowsTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var budget readBudget
		// round admits all reads that it can, lets each take so long, and returns their number.
		round := func(each time.Duration) int {
			var ends []func(int64)
			for end := budget.begin(slot.PieceBytes, 0); end != nil; end = budget.begin(slot.PieceBytes, 0) {
				ends = append(ends, end)
			}
			for _, end := range ends {
				time.Sleep(each)
				end(slot.PieceBytes)
			}
			return len(ends)
		}
		const fast, slow = time.Millisecond, 8 * time.Second
		for i, step := range []struct {
			each  time.Duration
			reads int
		}{{fast, 1}, {fast, 3}, {slow, prefetchesMax}, {slow, 1}, {fast, 1}, {fast, 3}} {
			if got := round(step.each); got != step.reads {
				t.Errorf("round %d has admitted %d reads, want %d", i, got, step.reads)
			}
		}
	})
}
