package standby

import (
	"context"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore/standbyfeed"
	"dfs/internal/base/retry"
	"dfs/pool/disk"
	"dfs/pool/slot"
)

// dyingSource feeds a standby that starts well, and whose first append then fails after the disk's own retries.
type dyingSource struct {
	standbyfeed.Source
	retries time.Duration
}

func (d dyingSource) Feed(ctx context.Context, _ standbyfeed.Link, opt standbyfeed.Options) error {
	started := time.Now()
	for time.Since(started) < d.retries && retry.Sleep(ctx, time.Second/2) == nil {
		opt.Report(standbyfeed.Progress{Moved: started})
	}
	return syscall.EIO
}

func TestTheRestartsOfAStandbyAreNoProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Manager{memory: memory{sent: map[slot.DiskID]uint64{}}, opt: Options{
			Source: dyingSource{retries: 7 * time.Second}, Log: slog.New(slog.DiscardHandler),
			Start: func(string) (standbyfeed.Link, func(), error) { return standbyfeed.Link{}, func() {}, nil },
		}}
		m.current = (&openDisk{Disk: new(disk.Disk)}).newStandby("dir")
		go m.keepRunning(t.Context(), m.current, patienceMax)
		check := func(after time.Duration, what string, isRight func(*situation) bool) {
			time.Sleep(after)
			m.mu.Lock()
			defer m.mu.Unlock()
			if !isRight(&situation{now: time.Now(), patience: patienceMax, hasPool: true, isLone: true}) {
				t.Error(what)
			}
		}
		check(silenceMax, "the writers still wait", func(s *situation) bool { return !m.expected(s).DueUntil.After(s.now) })
		check(time.Hour, "it has not stopped, so it is not replaced", func(s *situation) bool { return s.hasStopped(m.current) })
	})
}
