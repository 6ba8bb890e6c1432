package wal

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/progress"
)

// silentSink acknowledges nothing.
type silentSink struct{}

func (silentSink) Submit([]byte, func(uint64, error)) {}
func (silentSink) OnRelease(func([]byte))             {}

func TestFlushesOverlapOnALongLink(t *testing.T) {
	for distance, want := range map[time.Duration]int{0: 1, 20 * time.Millisecond: 11, time.Second: 17} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestWriter(t, silentSink{}, Options{Link: progress.FixedLink{Distance: distance}})
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			for block := range uint64(30) {
				_ = w.Flush(ended, put(t, w, block, 100))
			}
			if got := w.Stats().InFlight; got != want {
				t.Errorf("at %v: %d records in flight, want %d", distance, got, want)
			}
		})
	}
}
