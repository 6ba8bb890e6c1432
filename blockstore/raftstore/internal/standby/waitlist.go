package standby

import (
	"context"
	"math"
	"sync"
	"time"

	"dfs/internal/base/errors"
)

// waitlist holds back the acknowledgement of a change until a standby's log has it (spec/standby_wait.pml).
//
// It holds while both of these are true:
//
//   - dueUntil has not passed. The node renews it while the standby makes progress and the owner wants the wait.
//   - The standby is not behind. It is behind once a change has been acknowledged without it, and until it lacks at most
//     nearBytes of the log.
//
// The zero value lets everything pass. mu is a leaf lock.
type waitlist struct {
	mu       sync.Mutex
	dueUntil time.Time
	isBehind bool

	covered      uint64 // a whole standby has all changes up to this index; 0 until the first report
	awaited      uint64 // the highest index that has had to wait
	acknowledged uint64 // no later change has passed

	changed chan struct{} // closed when a waiter should look again; nil without waiters
}

// await returns when the change at an index may be acknowledged. It calls hurry before it waits.
func (w *waitlist) await(ctx context.Context, index uint64, closing <-chan struct{}, hurry func()) error {
	for {
		changed, until := w.pass(index)
		if changed == nil {
			return nil
		}
		hurry()
		select {
		case <-changed:
		case <-time.After(time.Until(until)):
		case <-ctx.Done():
			return errors.New(errors.KindUnavailable, "the change is made, but the store's standby lacks it yet: %w", ctx.Err())
		case <-closing:
			return errors.New(errors.KindUnavailable, "the change is made, but the node stops before its standby has it")
		}
	}
}

// pass returns nil if a change passes. Otherwise it says when to ask again.
func (w *waitlist) pass(index uint64) (changed <-chan struct{}, until time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isLacking := index > w.covered
	if isLacking && w.holds() {
		w.awaited = max(w.awaited, index)
		if w.changed == nil {
			w.changed = make(chan struct{})
		}
		return w.changed, w.dueUntil
	}
	w.isBehind = w.isBehind || isLacking
	w.acknowledged = max(w.acknowledged, index)
	return nil, time.Time{}
}

func (w *waitlist) holds() bool { return !w.isBehind && time.Now().Before(w.dueUntil) }

func (w *waitlist) wake() {
	if w.changed != nil {
		close(w.changed)
		w.changed = nil
	}
}

func (w *waitlist) expect(until time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dueUntil = until
	w.wake()
}

// report follows each reply of a whole standby. applied is the node's index.
func (w *waitlist) report(covered, applied uint64, isNear bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if isFirst := w.covered == 0; isFirst { // the previous process may have acknowledged anything
		w.acknowledged = max(w.acknowledged, applied)
		w.isBehind = true
	}
	w.isBehind = w.isBehind && !isNear
	w.covered = max(w.covered, covered)
	w.wake()
}

// isAwaited reports whether a change beyond an index has had to wait.
func (w *waitlist) isAwaited(covered uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.awaited > covered
}

// owed implements standbyfeed.Source.Owed.
func (w *waitlist) owed() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.holds() || w.covered == 0 {
		return math.MaxUint64
	}
	return w.acknowledged
}
