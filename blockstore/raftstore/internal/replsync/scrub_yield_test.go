package replsync

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
)

// busyDevice takes a second for each step of a scrub.
type busyDevice struct {
	endlessDevice
	steps int
}

func (d *busyDevice) ScrubNext(after *blockstore.ChunkID, n int) ([]blockstore.BadBlock, *blockstore.ChunkID, error) {
	d.steps++
	time.Sleep(time.Second)
	return d.endlessDevice.ScrubNext(after, n)
}

func TestScrubYieldsOnABusyDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dev, log := new(busyDevice), slog.Default()
		s := &Scrubber{dev: dev, log: log, state: loadScrubFile(t.TempDir(), log),
			limits: Limits{ScrubBytesPerSecond: 4 << 20}, waitReadable: func(context.Context, uint64) error { return nil }}
		ctx, cancel := context.WithTimeout(t.Context(), 95*time.Second)
		defer cancel()
		if s.resume(ctx); dev.steps < 9 || dev.steps > 11 {
			t.Errorf("the scrub took %d of the disk's 95 seconds", dev.steps)
		}
	})
}
