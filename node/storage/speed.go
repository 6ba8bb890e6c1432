package storage

import (
	"context"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
)

const (
	// The pause before a test of a disk's speed doubles from testPauseMin to testPauseMax.
	testPauseMin, testPauseMax = 2 * time.Second, 5 * time.Minute
	// testsInARow make a disk slow, and also end that state.
	testsInARow = 2
	// trustFor is how long lags are ignored after a disk has passed its test. It bounds the grants that are recalled in vain.
	trustFor = 30 * time.Second
	// relapseWithin is how long after a recovery the pauses stay long, so that an unsteady disk changes its state rarely.
	relapseWithin = time.Hour
)

// speed is a node's verdict on one of its disks.
type speed struct {
	state          poolpb.Speed
	bytesPerSecond uint64 // in the last failed test of a slow disk
}

// runSpeedTests judges the disk's speed:
//
//	normal ── writes lag ──► lagging ── tests fail ──► slow
//	   ▲                        │ a test passes          │ tests pass with a margin
//	   └────────────────────────┴────────────────────────┘
//
// Writers leave a lagging disk at once, which is cheap even if the lag was a hiccup. Only a slow disk is shown to the
// operator. Neither gets data that it could be judged by, so the node writes a test file.
func (k *keeper) runSpeedTests(ctx context.Context) {
	pauses := retry.Backoff{Min: testPauseMin, Max: testPauseMax}
	var recovered time.Time
	for k.awaitLag(ctx) {
		k.setSpeed(speed{state: poolpb.Speed_SPEED_LAGGING})
		if k.confirmSlow(ctx) {
			if time.Since(recovered) > relapseWithin {
				pauses.Reset()
			}
			k.awaitRecovery(ctx, &pauses)
			recovered = time.Now()
		}
		if ctx.Err() != nil {
			return
		}
		k.setSpeed(speed{})
		_ = retry.Sleep(ctx, trustFor) // awaitLag checks ctx
	}
}

// awaitLag ignores the lags before the call. It returns false when ctx ends.
func (k *keeper) awaitLag(ctx context.Context) bool {
	select {
	case <-k.disk.Lagging():
	default:
	}
	select {
	case <-k.disk.Lagging():
		return true
	case <-ctx.Done():
		return false
	}
}

// confirmSlow tests a lagging disk, and marks it as slow if it fails each time.
func (k *keeper) confirmSlow(ctx context.Context) bool {
	var effort disk.Effort
	for range testsInARow {
		var tested bool
		if effort, tested = k.testSpeed(ctx, testPauseMin); !tested || effort.Waited <= effort.Allowed {
			return false
		}
	}
	k.setSpeed(speed{state: poolpb.Speed_SPEED_SLOW, bytesPerSecond: effort.WriteBytesPerSecond()})
	return true
}

// awaitRecovery returns when a slow disk is clearly fast enough, or when ctx ends.
func (k *keeper) awaitRecovery(ctx context.Context, pauses *retry.Backoff) {
	for passed := 0; passed < testsInARow; {
		pause := testPauseMin
		if passed == 0 {
			pause = pauses.Next()
		}
		effort, tested := k.testSpeed(ctx, pause)
		switch {
		case !tested:
			return
		case effort.Waited <= effort.Allowed*2/3:
			passed++
		default:
			passed = 0
			k.setSpeed(speed{state: poolpb.Speed_SPEED_SLOW, bytesPerSecond: effort.WriteBytesPerSecond()})
		}
	}
}

// testSpeed pauses, and tests the disk. It repeats that while the disk is full or out of use, until ctx ends.
func (k *keeper) testSpeed(ctx context.Context, pause time.Duration) (_ disk.Effort, tested bool) {
	for retry.Sleep(ctx, pause) == nil {
		if !k.isListed() {
			continue
		}
		if effort, err := k.disk.TestSpeed(ctx); err == nil {
			return effort, true
		}
	}
	return disk.Effort{}, false
}

func (k *keeper) setSpeed(now speed) {
	k.mu.Lock()
	before := k.speed
	k.speed = now
	k.mu.Unlock()
	switch {
	case now.state == before.state:
		return
	case now.state == poolpb.Speed_SPEED_SLOW:
		k.log.Warn("a pool disk is slow", "path", k.drive.path, "bytes_per_second", now.bytesPerSecond)
	case before.state == poolpb.Speed_SPEED_SLOW:
		k.log.Info("a pool disk is no longer slow", "path", k.drive.path)
	}
	k.drive.service.reporter.notify()
}

func (k *keeper) currentSpeed() speed {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.speed
}
