// Package progress tells a slow transfer from a dead one.
//
// # Contract
//
// A time-out of this package does not count the time in which its transfer moves. The layer that has the socket knows
// that time, and reports it to every Meter in its context. For example:
//
//  1. The file server gives a read-ahead 5 s with WithTimeout, and passes the context down.
//  2. The pool's client sees the reply arrive, packet by packet, and calls Excuse ten times a second.
//  3. The read ends after 9 s, of which its time-out has counted none. Had the node died, it would have failed 5 s later.
//
// The gRPC calls of package cluster, read connections and pool connections all report. So a caller only replaces
// context.WithTimeout. No wait is excused for more than ExcusedMax.
//
// A Window keeps the transfers short in the first place.
package progress

import (
	"context"
	"sync"
	"time"
)

const (
	// ExcusedMax bounds the time by which progress can prolong one wait.
	ExcusedMax = 10 * time.Minute
	// Tick is the period in which progress is reported.
	Tick = 100 * time.Millisecond
	// firstTick comes before the shortest time-out, that of a hedged read.
	firstTick = 40 * time.Millisecond
)

// Meter sums the time in which some work has moved. The zero value is ready for use, and is safe for concurrent use.
type Meter struct {
	outer context.Context // has the meters of the callers

	mu      sync.Mutex
	until   time.Time // the end of the latest excuse
	excused time.Duration
}

type meterKey struct{}

func meterOf(ctx context.Context) *Meter {
	m, _ := ctx.Value(meterKey{}).(*Meter)
	return m
}

// Attach returns the context for the work that m measures. Call it once.
func (m *Meter) Attach(ctx context.Context) context.Context {
	m.outer = ctx
	return context.WithValue(ctx, meterKey{}, m)
}

// Excused returns the time so far. Concurrent transfers count once.
func (m *Meter) Excused() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return min(m.excused, ExcusedMax)
}

// Moving reports whether the present moment is excused.
func (m *Meter) Moving() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Now().Before(m.until)
}

func (m *Meter) excuse(from, to time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if from.Before(m.until) {
		from = m.until
	}
	if to.After(from) {
		m.excused += to.Sub(from)
		m.until = to
	}
}

// Excuse keeps the time-outs of ctx from counting the next d.
func Excuse(ctx context.Context, d time.Duration) {
	now := time.Now()
	for m := meterOf(ctx); m != nil; m = meterOf(m.outer) {
		m.excuse(now, now.Add(d))
	}
}

// Moved is Excuse for a caller that looks at its transfer once in each Tick. Its next look may be a Tick late.
func Moved(ctx context.Context) { Excuse(ctx, 2*Tick) }

// Follow calls Moved for each Tick at which moving reports true, until stop is called or ctx ends. The calls of moving
// do not overlap.
func Follow(ctx context.Context, moving func() bool) (stop func()) {
	return repeat(firstTick, func() time.Duration {
		if ctx.Err() != nil {
			return 0
		}
		if moving() {
			Moved(ctx)
		}
		return Tick
	})
}

// repeat calls step after first, and then after each time that step returns, for as long as that time is positive.
func repeat(first time.Duration, step func() time.Duration) (stop func()) {
	var mu sync.Mutex
	var timer *time.Timer
	stopped := false
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(first, func() {
		mu.Lock()
		defer mu.Unlock()
		if stopped {
			return
		}
		if next := step(); next > 0 {
			timer.Reset(next)
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		stopped = true
		timer.Stop()
	}
}
