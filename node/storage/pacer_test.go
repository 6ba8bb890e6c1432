package storage

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/pool/slot"
)

// linkFractions runs four pulls and a reader over one link for a minute. After each slot, the reader waits
// rest*slotTime.
func linkFractions(t *testing.T, slotTime, rest time.Duration) (pulls, reader float64) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var wg sync.WaitGroup
		var pulled, read atomic.Int64
		node, link := newTraffic(nil), make(chan struct{}, 1)
		send := func(sum *atomic.Int64, after func()) {
			for ; ctx.Err() == nil; after() {
				link <- struct{}{}
				time.Sleep(slotTime)
				sum.Add(int64(slotTime))
				<-link
			}
		}
		for range 4 {
			wg.Go(func() { send(&pulled, func() { node.supplying.wait(ctx, slot.PieceBytes) }) })
		}
		send(&read, func() { node.countProgram(slot.Full); time.Sleep(rest * slotTime) })
		wg.Wait()
		pulls, reader = float64(pulled.Load())/float64(time.Minute), float64(read.Load())/float64(time.Minute)
	})
	return pulls, reader
}

func TestBackgroundWorkYields(t *testing.T) {
	for _, slotTime := range []time.Duration{2 * time.Millisecond, 11 * time.Millisecond} { // 1,000 and 200 Mbit/s
		for _, want := range []struct {
			rest          time.Duration
			pulls, reader float64
		}{{1e6, 0.99, 0}, {19, 0.8, 0.04}, {0, 0.1, 0.8}} {
			pulls, reader := linkFractions(t, slotTime, want.rest)
			if t.Logf("pulls have %.2f, the reader %.2f", pulls, reader); pulls < want.pulls || reader < want.reader {
				t.Errorf("at %v for each slot, want %+v", slotTime, want)
			}
		}
	}
}
