package poolrpc

import (
	"context"
	"sync"
	"time"

	"dfs/internal/base/errors"
)

const (
	heartbeatEvery = 200 * time.Millisecond
	watchEvery     = 100 * time.Millisecond

	// A request's patience is how long a node or a disk may make no progress at all.
	getPatience = 500 * time.Millisecond // doubles each time that all copies have failed
	putPatience = 2 * time.Second
	patienceMax = 10 * time.Second // also that of pulls and summaries

	// stallMax is how long one request may stand still while others make progress.
	stallMax = 30 * time.Second
)

// progressFunc returns two counters: one of the watched work, and one of all work on the same node or disk.
type progressFunc func() (own, shared uint64)

// patienceFunc returns how long the shared counter may stand still.
type patienceFunc func() time.Duration

// watch returns a context that ends, with a cause of KindTimeout, when progress stops. It counts ticks instead of
// reading the clock, so a pause of this process is not blamed on the other side.
func watch(parent context.Context, patience patienceFunc, progress progressFunc) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	var mu sync.Mutex
	var timer *time.Timer
	var own, shared stillness
	own.last, shared.last = progress()
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(watchEvery, func() {
		mu.Lock()
		defer mu.Unlock()
		ownNow, sharedNow := progress()
		if own.tick(ownNow) >= stallMax || shared.tick(sharedNow) >= patience() {
			cancel(errors.New(errors.KindTimeout, "no progress for %v", own.still))
		} else if ctx.Err() == nil {
			timer.Reset(watchEvery)
		}
	})
	return ctx, func() {
		cancel(nil)
		timer.Stop()
	}
}

// stillness measures how long a counter has not changed.
type stillness struct {
	last  uint64
	still time.Duration
}

func (s *stillness) tick(counter uint64) time.Duration {
	if s.still += watchEvery; counter != s.last {
		*s = stillness{last: counter}
	}
	return s.still
}

// permits is a semaphore.
type permits chan struct{}

func (p permits) acquire(ctx context.Context) error {
	select {
	case p <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (p permits) release() { <-p }
