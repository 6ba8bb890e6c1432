package applier

import (
	"context"
	"sync"
	"sync/atomic"

	"dfs/internal/base/errors"
)

// Progress tracks how far a replica has applied and whether it is readable.
type Progress struct {
	applied atomic.Uint64
	term    atomic.Uint64 // of the newest entry seen since the start
	copying atomic.Bool   // a copy from another replica is under way
	waiting atomic.Int64
	closing <-chan struct{}

	mu    sync.Mutex
	moved chan struct{} // closed and replaced on a change, if anyone waits
	// The device may hold bytes of entries up to startIndex from before the restart, and up to copyFloor from a copy.
	// It is not readable until those entries have been applied again.
	startIndex, startTerm, copyFloor uint64
	redone                           bool // redoEnds has returned true
}

func (p *Progress) init(applied uint64, closing <-chan struct{}) {
	p.closing = closing
	p.applied.Store(applied)
	p.moved = make(chan struct{})
}

func (p *Progress) note(index, term uint64) {
	p.applied.Store(index)
	if term > p.term.Load() {
		p.term.Store(term)
	}
	p.Wake()
}

// Wake makes every Wait check its condition again.
func (p *Progress) Wake() {
	if p.waiting.Load() == 0 {
		return
	}
	p.mu.Lock()
	close(p.moved)
	p.moved = make(chan struct{})
	p.mu.Unlock()
}

// setStart records the log's last entry at the start.
func (p *Progress) setStart(index, term uint64) {
	p.mu.Lock()
	p.startIndex, p.startTerm = index, term
	p.mu.Unlock()
}

// RaiseCopyFloor records that a copy may have brought bytes of entries up to index.
func (p *Progress) RaiseCopyFloor(index uint64) {
	p.mu.Lock()
	p.copyFloor = max(p.copyFloor, index)
	p.mu.Unlock()
}

// redoEnds returns true once, when the redo is over. Everything up to index is applied, and the next entry has term
// (0: unknown).
func (p *Progress) redoEnds(index, term uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.redone || index < p.startIndex && term <= p.startTerm {
		return false
	}
	p.redone = true
	return true
}

// Settled reports whether the device holds nothing newer than the applied index.
func (p *Progress) Settled() bool {
	applied, term := p.applied.Load(), p.term.Load()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.copying.Load() || applied < p.copyFloor {
		return false
	}
	// An entry of a later term follows every entry that was committed before the restart.
	return applied >= p.startIndex || term > p.startTerm
}

// Wait blocks until cond is true. It fails when ctx ends or the node closes.
func (p *Progress) Wait(ctx context.Context, cond func() bool) error {
	if cond() {
		return nil
	}
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	for {
		p.mu.Lock()
		moved := p.moved
		p.mu.Unlock()
		if cond() {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		case <-p.closing:
			return errors.New(errors.KindUnavailable, "this node is shutting down")
		}
	}
}
