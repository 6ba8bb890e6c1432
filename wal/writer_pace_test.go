package wal

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/progress"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// pacedSink acknowledges records at so many bytes a second.
type pacedSink struct {
	rate int
	free time.Time // when it has done what it has
}

func (s *pacedSink) Submit(record []byte, done func(uint64, error)) {
	wait := max(0, time.Until(s.free)) + time.Duration(len(record))*time.Second/time.Duration(s.rate)
	s.free = time.Now().Add(wait)
	time.AfterFunc(wait, func() { done(1, nil) })
}

func (*pacedSink) OnRelease(func([]byte)) {}

// TestPendingFollowsTheSink: no more is pending than the sink takes in drainTime, from the start on, and a fast one is given all that may be.
func TestPendingFollowsTheSink(t *testing.T) {
	tier.Slow(t)
	for rate, wantMiB := range map[int]int64{256 << 10: 4, 8 << 20: 8, 50 << 20: 12, 200 << 20: 20, 1 << 30: 32} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestWriter(t, &pacedSink{rate: rate}, Options{})
			var most int64
			for block := range uint64(48 << 20 / BlockSize) {
				if err := w.Admit(t.Context(), BlockSize); err != nil {
					t.Fatal(err)
				}
				put(t, w, block, BlockSize)
				most = max(most, w.Stats().PendingBytes)
			}
			if got := (most + 1<<19) >> 20; got != wantMiB {
				t.Errorf("at %d bytes a second %d MiB were pending, want %d", rate, got, wantMiB)
			}
			if err := w.Flush(t.Context(), 0); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// A Flush behind a busy writer shortens the queue for a while. A writer's own Flush does not.
func TestContendedFlushShortensTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestWriter(t, &pacedSink{rate: 100 << 20}, Options{})
		write := func(mib uint64) (peakMiB int64) {
			for step := range mib * 4 {
				if err := w.Admit(t.Context(), 64*BlockSize); err != nil {
					t.Error(err)
				}
				put(t, w, step*64, 64*BlockSize)
				peakMiB = max(peakMiB, (w.Stats().PendingBytes+1<<19)>>20)
			}
			return peakMiB
		}
		flush := func() {
			if err := w.Flush(t.Context(), 0); err != nil {
				t.Fatal(err)
			}
		}
		expectPeak := func(when string, wantMiB int64) {
			if got := write(16); got != wantMiB {
				t.Errorf("%s: %d MiB were pending, want %d", when, got, wantMiB)
			}
			flush()
		}
		expectPeak("at first", 12)
		expectPeak("after the writer's own flush", 12)

		go write(16)
		synctest.Wait()
		flush()
		time.Sleep(contentionLasts / 2)
		expectPeak("after a contended flush", 2)
		time.Sleep(contentionLasts)
		expectPeak("after the contention", 12)
	})
}

// On a slow link the queue starts small, and holds about a second. A slow sink behind a fast link keeps its batches.
func TestPendingFollowsASlowLink(t *testing.T) {
	for _, c := range []struct {
		rate              int
		slow              bool
		leastKiB, mostKiB int64
	}{
		{rate: 32 << 10, slow: true, leastKiB: 16, mostKiB: 40},
		{rate: 1 << 20, slow: true, leastKiB: 512, mostKiB: 1100},
		{rate: 32 << 10, leastKiB: 3 << 10, mostKiB: 4 << 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestWriter(t, &pacedSink{rate: c.rate}, Options{Link: progress.FixedLink{IsSlow: c.slow}})
			for block := range uint64(6 << 20 / BlockSize) {
				expect.NoError(t, w.Admit(t.Context(), BlockSize))
				put(t, w, block, BlockSize)
				if pending := w.Stats().PendingBytes; c.slow && w.Durable() == 0 && pending > 300<<10 {
					t.Fatalf("%+v: %d bytes are pending before the first acknowledgement", c, pending)
				}
			}
			if got := w.Stats().PendingBytes >> 10; got < c.leastKiB || got > c.mostKiB {
				t.Errorf("%+v: %d KiB are pending", c, got)
			}
			expect.NoError(t, w.Flush(t.Context(), 0))
		})
	}
}
