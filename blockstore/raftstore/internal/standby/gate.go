package standby

import (
	"context"
	"math"
	"sync"
	"time"

	"dfs/internal/base/errors"
)

// gate holds back the acknowledgement of a change until a standby's log has it (spec/standby_wait.pml).
//
// It holds while both of these are true:
//
//   - The standby is due, which means that it has made progress lately, and that the owner wants the wait.
//   - It is not behind. It is behind from the first change that passes without it, until it reports that it is near.
//
// The zero value lets everything pass. mu is a leaf lock.
type gate struct {
	mu       sync.Mutex
	dueUntil time.Time
	isBehind bool

	covered      uint64 // a whole standby has all changes up to this index; 0 until the first report
	awaited      uint64 // the highest index that has had to wait
	acknowledged uint64 // no later change has passed

	changed chan struct{} // closed when a waiter should look again; nil without waiters
}

// await returns when the change at an index may be acknowledged. It calls hurry before it waits.
func (g *gate) await(ctx context.Context, index uint64, closing <-chan struct{}, hurry func()) error {
	for {
		changed, until := g.pass(index)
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
func (g *gate) pass(index uint64) (changed <-chan struct{}, until time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	isLacking := index > g.covered
	if isLacking && g.holds() {
		g.awaited = max(g.awaited, index)
		if g.changed == nil {
			g.changed = make(chan struct{})
		}
		return g.changed, g.dueUntil
	}
	g.isBehind = g.isBehind || isLacking
	g.acknowledged = max(g.acknowledged, index)
	return nil, time.Time{}
}

func (g *gate) holds() bool { return !g.isBehind && time.Now().Before(g.dueUntil) }

func (g *gate) wake() {
	if g.changed != nil {
		close(g.changed)
		g.changed = nil
	}
}

func (g *gate) expect(until time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.dueUntil = until
	g.wake()
}

// report follows each reply of a whole standby. applied is the node's index.
func (g *gate) report(covered, applied uint64, isNear bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if isFirst := g.covered == 0; isFirst { // the previous process may have acknowledged anything
		g.acknowledged = max(g.acknowledged, applied)
		g.isBehind = true
	}
	g.isBehind = g.isBehind && !isNear
	g.covered = max(g.covered, covered)
	g.wake()
}

// isAwaited reports whether a change beyond an index has had to wait.
func (g *gate) isAwaited(covered uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.awaited > covered
}

// owed implements standbyfeed.Source.Owed.
func (g *gate) owed() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.holds() || g.covered == 0 {
		return math.MaxUint64
	}
	return g.acknowledged
}
