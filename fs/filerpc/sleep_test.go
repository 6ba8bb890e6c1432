package filerpc_test

import (
	"context"
	"testing"
	"time"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/sleep"
)

// endedBySleep is a context whose end counts as that by a sleep.
type endedBySleep struct{ context.Context }

func (c endedBySleep) Value(key any) any {
	if key == (sleep.CanceledKey{}) {
		return c.Err() != nil
	}
	return c.Context.Value(key)
}

func TestALockWaitEndsInTimeForASleep(t *testing.T) {
	inGapWorld(t, "without a link", func(t *testing.T, w *gapWorld) {
		must(t, w.rivalLock(fs.LockWrite))
		awake, cancel := context.WithCancel(ctx)
		result := make(chan error)
		lock := func() { result <- w.SetLock(endedBySleep{awake}, w.file, whole(fs.LockWrite), true) }
		go lock()
		w.gap(shortGap)
		time.Sleep(time.Second)
		cancel()
		began := time.Now()
		wantKind(t, "the wait", <-result, errors.KindInterrupted)
		go lock()
		wantKind(t, "the next request", <-result, errors.KindInterrupted)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the calls have delayed the sleep by %v", took)
		}
	})
}
