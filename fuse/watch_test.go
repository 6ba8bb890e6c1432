package fuse

import (
	"log/slog"
	"testing"
	"time"
)

func TestStuckCountsNeitherGapsNorPauses(t *testing.T) {
	const limit = 10 // ticks
	for lease, want := range map[time.Duration]int{time.Second: limit, 0: 100} {
		c := newConn(leasedFS{&fakeFS{}, lease}, nil, Options{StuckAfter: limit * watchTick, Logger: slog.New(slog.DiscardHandler)})
		c.inflight[&inflight{since: time.Now().Add(-time.Hour)}] = struct{}{} // from before a pause
		ticks := 0
		for ticks < 100 && !c.stuck() {
			ticks++
		}
		if ticks != want {
			t.Errorf("with a lease of %v, the request lasts for %d ticks, want %d", lease, ticks, want)
		}
	}
}
