package prefetch

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/progress"
	"dfs/pool/slot"
)

func budgetBehind(roundTrip time.Duration) *Budget {
	return &Budget{link: func() progress.Link { return progress.FixedLink{Distance: roundTrip} }}
}

func TestReadAheadFollowsTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := budgetBehind(0)
		// round admits all reads that it can, lets each take so long, and returns their number.
		round := func(each time.Duration) int {
			var ends []func(int64, time.Duration)
			for budget.admitsReadAhead(rulesFor(0)) {
				budget.ReadsAhead.Add(1)
				ends = append(ends, budget.Begin(slot.PieceBytes))
			}
			for i, end := range ends {
				end(slot.PieceBytes, time.Duration(i+1)*each)
				budget.ReadsAhead.Add(-1)
			}
			return len(ends)
		}
		const fast, slow = time.Millisecond, 8 * time.Second
		for i, step := range []struct {
			each  time.Duration
			reads int
		}{{fast, 1}, {fast, 3}, {slow, runningMax}, {slow, 1}, {fast, 1}, {fast, 3}} {
			if got := round(step.each); got != step.reads {
				t.Errorf("round %d has admitted %d reads, want %d", i, got, step.reads)
			}
		}
	})
}

func TestLeadFollowsRateAndRoundTrip(t *testing.T) {
	budget := budgetBehind(0)
	budget.Begin(8<<20)(8<<20, time.Second/4)
	for roundTrip, want := range map[time.Duration]int64{0: 0, time.Second / 8: 12 << 20, time.Second: readAheadFarMax} {
		if got := budget.lead(rulesFor(roundTrip)); got != want {
			t.Errorf("at %v: %d bytes, want %d", roundTrip, got, want)
		}
	}
}

func TestShortReadsDoNotMakeALinkSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := budgetBehind(testTrip)
		for i, read := range []struct {
			bytes       int64
			pause, took time.Duration
			isSlow      bool
		}{
			{bytes: 64 << 10, took: 2 * testTrip},
			{bytes: 4 << 10, took: 10 * time.Second},
			{bytes: 64 << 10, took: 20 * testTrip, isSlow: true},
			{bytes: 32 << 10, took: testTrip, isSlow: true},
			{bytes: 4 << 10, took: testTrip, pause: slowFor},
			{bytes: 64 << 10, took: 20 * testTrip, isSlow: true},
			{bytes: 1 << 20, took: 2 * testTrip},
		} {
			time.Sleep(read.pause)
			budget.Begin(read.bytes)(read.bytes, read.took)
			if budget.isSlow() != read.isSlow {
				t.Errorf("after read %d: slow is %v", i, !read.isSlow)
			}
		}
	})
}

func TestWalksAndReadAheadShareTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeTree(10, 20_000, 50)
		endReadAhead := f.budget.Begin(readAheadFarMax)
		for dir := range uint64(walkListings) {
			f.list(dir)
		}
		if len(f.pending) > 0 {
			t.Errorf("%d batches run ahead, although read-ahead fills the link", len(f.pending))
		}
		endReadAhead(0, 0)
		f.advance(f.known[0].walk)
		if !f.budget.admitsReadAhead(Rules{}) {
			t.Error("the walk starves a reader")
		}
		f.budget.ReadsAhead.Add(1)
		if len(f.pending) == 0 || f.budget.admitsReadAhead(Rules{}) {
			t.Errorf("%d batches run, and have not taken the budget", len(f.pending))
		}
	})
}
