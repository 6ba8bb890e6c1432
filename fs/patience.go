package fs

import (
	"context"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/lockserver"
)

// An operation that waits for blocks has its locks pinned, and who does not give a lock up in time loses the whole session. So where no replica gives
// the blocks although the cluster works, as when all have them damaged, and a lock is wanted elsewhere, only the operation fails.

const (
	// revokePatience is how long a revoke waits for that; the rest of lockserver.TableOptions.RevokeTimeout is left for the flush.
	revokePatience = 15 * time.Second
	// askPatience is the least time that a question to the store has: all replicas have been asked by then.
	askPatience = 5 * time.Second
)

// wanted has the locks that are asked back while operations may have them pinned, and since when.
type wanted struct {
	mu    sync.Mutex
	since map[lockserver.LockID]time.Time
}

func (w *wanted) begin(id lockserver.LockID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since == nil {
		w.since = map[lockserver.LockID]time.Time{}
	}
	w.since[id] = time.Now()
}

func (w *wanted) end(id lockserver.LockID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.since, id)
}

// longFor reports whether this lock is asked back for revokePatience.
func (w *wanted) longFor(id lockserver.LockID) bool { return w.age(id) >= revokePatience }

// age returns how long the revoke of a lock has lasted, or 0.
func (w *wanted) age(id lockserver.LockID) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if since, asked := w.since[id]; asked {
		return time.Since(since)
	}
	return 0
}

func (w *wanted) long() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, since := range w.since {
		if time.Since(since) >= revokePatience {
			return true
		}
	}
	return false
}

// ask puts a question to the store, bounded in time.
func (r *blockReader) ask(ctx context.Context, what string, question func(context.Context) error) error {
	r.waiting.Add(1)
	defer r.waiting.Add(-1)
	bctx, cancel := r.waits.boundTransfer(ctx, nil)
	defer cancel()
	var meter progress.Meter
	qctx, end := context.WithCancelCause(meter.Attach(bctx))
	defer end(nil)
	defer meter.AfterFunc(askPatience, func() { go r.giveWay(qctx, end) })()
	err := question(qctx)
	if cause := context.Cause(qctx); err != nil && errors.Is(cause, errors.KindIO) {
		return errors.New(errors.KindIO, "%s: %w", what, cause)
	}
	return r.waits.waited(ctx, err, what)
}

// giveWay ends a question when a revoke has waited for long. Without a lease it is the cluster that does not answer, which is waited for.
func (r *blockReader) giveWay(ctx context.Context, end context.CancelCauseFunc) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for !r.wanted.long() || r.be.Clerk.LeaseLeft() <= 0 {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
	end(errors.New(errors.KindIO, "no node gave the blocks, and a lock is wanted elsewhere: look for damaged blocks (dfs scrub)"))
}
