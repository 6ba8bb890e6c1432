package direct

import (
	"testing"
	"time"

	"dfs/internal/base/progress"
	"dfs/pool"
)

func TestQueueAllowsForTheRoundTrip(t *testing.T) {
	for distance, shrinks := range map[time.Duration]bool{0: true, 20 * time.Millisecond: false} {
		l := newSizeLimit(1<<30, progress.FixedLink{Distance: distance})
		l.resize(l.size, 1<<20, 250*time.Millisecond, pool.PutCost{})
		if shrinks != (l.size < limitBytesFirst) {
			t.Errorf("at %v, the queue holds %d bytes", distance, l.size)
		}
	}
}

func TestWriterGoesOnOnceAFarLinkHasProvedFast(t *testing.T) {
	const queued = 1 << 20
	link := &progress.FixedLink{Distance: 20 * time.Millisecond, IsSlow: true}
	l := newSizeLimit(1<<30, link)
	writer := l.enter(queued, 1<<20, false)
	for _, slow := range []bool{true, false} {
		link.IsSlow = slow
		l.followLink(queued)
		if writer.admitted == slow {
			t.Errorf("slow: %v, admitted: %v", slow, writer.admitted)
		}
	}
}
