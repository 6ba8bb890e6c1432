package applier

import (
	"context"
	"math"
	"sync"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
)

// gate holds entries back for a consistent read.
type gate struct {
	closing <-chan struct{}
	mu      sync.Mutex
	current *hold // guarded by mu
}

// hold blocks the entries above at until done is closed.
type hold struct {
	at      uint64
	done    chan struct{}
	blocked chan struct{} // closed when an entry waits
	once    sync.Once
	first   sync.Once
}

func (h *hold) lift() { h.once.Do(func() { close(h.done) }) }

// holding returns the hold that blocks index, or nil.
func (g *gate) holding(index uint64) *hold {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.current != nil && index > g.current.at {
		return g.current
	}
	return nil
}

// enter waits until index may be applied and locks l. If the node closes, it returns false with l unlocked.
func (g *gate) enter(index uint64, l *sync.RWMutex) bool {
	for {
		l.Lock()
		h := g.holding(index)
		if h == nil {
			return true
		}
		l.Unlock()
		h.first.Do(func() { close(h.blocked) })
		select {
		case <-h.done:
			g.drop(h)
		case <-g.closing:
			return false
		}
	}
}

func (g *gate) set(h *hold) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.current != nil {
		return errors.New(errors.KindBusy, "this replica is already held for another consistent read; try again later, "+
			"or on another replica")
	}
	g.current = h
	return nil
}

func (g *gate) drop(h *hold) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.current == h {
		g.current = nil
	}
}

// liftAny ends the hold, if there is one.
func (g *gate) liftAny() bool {
	g.mu.Lock()
	h := g.current
	g.current = nil
	g.mu.Unlock()
	if h == nil {
		return false
	}
	h.lift()
	return true
}

// LiftHold ends the hold and reports whether there was one.
func (a *Applier) LiftHold() bool { return a.gate.liftAny() }

// HeldAt returns the index above which entries are held back, and false if there is no hold.
func (a *Applier) HeldAt() (index uint64, held bool) {
	if h := a.gate.holding(math.MaxUint64); h != nil {
		return h.at, true
	}
	return 0, false
}

// Held reports whether apply is held.
func (a *Applier) Held() bool {
	_, held := a.HeldAt()
	return held
}

// Hold stops apply at index at, or where it is if at is 0, and returns that index once it is reached. The hold lasts
// until release is called, but at most for limit. Errors: KindBusy (already held), KindStale (beyond at),
// KindNotReached.
func (a *Applier) Hold(ctx context.Context, at uint64, limit time.Duration) (uint64, func(), error) {
	h := &hold{at: at, done: make(chan struct{}), blocked: make(chan struct{})}
	if err := a.gate.set(h); err != nil {
		return 0, nil, err
	}
	a.Progress.Wake() // raft may be waiting for a backlog that will not shrink now
	index := a.UpperBound()
	timer := time.AfterFunc(limit, func() {
		a.log.Warn("a hold of apply lasted too long; going on", "index", index)
		a.gate.drop(h)
		h.lift()
	})
	release := func() {
		timer.Stop()
		a.gate.drop(h)
		h.lift()
	}
	if at == 0 {
		return index, release, nil
	}
	if index > at {
		release()
		return 0, nil, errors.New(errors.KindStale, "this replica has applied index %d already, beyond %d: choose a "+
			"later one", index, at)
	}
	reached := func() bool {
		return chans.Closed(h.blocked) || a.Applied() >= at
	}
	if err := a.waitHold(ctx, h, reached); err != nil {
		release()
		return 0, nil, err
	}
	return at, release, nil
}

// waitHold waits until the hold is reached, or lifted.
func (a *Applier) waitHold(ctx context.Context, h *hold, reached func() bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-h.blocked:
			a.Progress.Wake()
		case <-h.done:
			a.Progress.Wake()
		case <-ctx.Done():
		}
	}()
	err := a.Progress.Wait(ctx, func() bool { return reached() || chans.Closed(h.done) })
	if err != nil {
		return errors.New(errors.KindNotReached, "this replica did not reach the index to hold at: %w", err)
	}
	if chans.Closed(h.done) {
		return errors.New(errors.KindNotReached, "the hold was lifted before its index was reached")
	}
	return nil
}
