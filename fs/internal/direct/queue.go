// Package direct keeps bulk data out of the log.
//
// # Contract
//
// Every write is an ordinary operation on the store. A Queue stands before the log, and holds back the writes of a
// stream while the mover copies their pieces to the pool. Later operations wait behind them.
//
//	Add ──► queue ──────────────── in order ──► log
//	          └─► mover ──► Put ──► Rewrite
//
// When every copy has synced a slot, Rewrite changes the waiting writes so that they point to the slot and carry no
// data. Each operation still has the effect that programs saw, so any prefix is a consistent file system.
//
// The queue is valid as it stands at every moment. If the pool fails or is slow, the operations go to the log unchanged.
// So the pool delays no operation by more than holdMax, and no record points to a slot that a copy lacks.
package direct

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/pool/slot"
	"dfs/wal"
)

// sealBytes is how much data one record points to. Such records are small, so the log would seal them too late.
const sealBytes = 8 << 20

// Host is what a Queue needs of its session.
type Host interface {
	// Move moves pieces to the pool, and calls Rewrite for them.
	Move(ctx context.Context, pieces []slot.Owner) error
	// Go runs f in the background. It may drop f when the session is ending.
	Go(f func(ctx context.Context))
}

// Queue is a wal.Log with generations of its own. It is safe for concurrent use. An empty Queue has no goroutine, and
// passes each call on to the log.
type Queue struct {
	ctx   context.Context // ends with the session
	log   wal.Log
	host  Host
	gens  generations
	wake  chan struct{}
	bytes atomic.Int64 // of the entries; changes under mu

	mu      sync.Mutex
	err     error    // the log's final one
	entries []*entry // of consecutive generations
	pumping bool
	holds   holds
	window  window
	stats   Stats
	seals   seals // belongs to the pump
}

var _ wal.Log = (*Queue)(nil)

// New returns an empty Queue before log. The waiting blocks stay in a cache of cacheBytes.
func New(ctx context.Context, log wal.Log, host Host, cacheBytes int64) *Queue {
	return &Queue{ctx: ctx, log: log, host: host, wake: make(chan struct{}, 1), window: newWindow(cacheBytes),
		holds: holds{open: map[slot.Owner]*hold{}}}
}

// Bytes returns the size of the waiting operations. It is 0 exactly if Operation.Sent has returned for all of them.
func (q *Queue) Bytes() int64 { return q.bytes.Load() }

// Stats describes a Queue.
type Stats struct {
	HeldBytes      int64  // dirty data that has not reached the log
	Pooled, Logged uint64 // the held writes so far, by the way that their data took
}

// Stats returns the current figures.
func (q *Queue) Stats() Stats {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stats.HeldBytes = q.Bytes()
	return q.stats
}

// Log returns the log behind the queue.
func (q *Queue) Log() wal.Log { return q.log }

// LastSent returns the log's generation of the last operation that has left the queue or passed it.
func (q *Queue) LastSent() wal.Gen { return q.gens.lastSent().log }

// Durable implements wal.Log.
func (q *Queue) Durable() wal.Gen { return q.gens.durableAt(q.log.Durable()) }

// LastIndex implements wal.Log.
func (q *Queue) LastIndex() uint64 { return q.log.LastIndex() }

// Admit implements wal.Log.
func (q *Queue) Admit(ctx context.Context, bytes int) error {
	for {
		if q.Bytes() == 0 {
			if err := q.log.Admit(ctx, bytes); err != nil || q.Bytes() == 0 {
				return err
			}
		}
		q.mu.Lock()
		w := q.window.enter(q.Bytes(), int64(bytes))
		if q.mu.Unlock(); w == nil {
			return nil
		}
		chans.Wake(q.wake)
		if err := await(ctx, w.woken); err != nil || w.admitted {
			return err
		}
	}
}

func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Commit implements wal.Log. Unless the queue is empty, an operation that changes an inode must use Add instead.
func (q *Queue) Commit(op *wal.Op) (wal.Gen, error) {
	q.mu.Lock()
	if len(q.entries) > 0 || q.err != nil {
		q.mu.Unlock()
		return q.Add(Operation{Op: *op, Sent: func(wal.Gen, *wal.Op, bool) {}})
	}
	defer q.mu.Unlock()
	gen, err := q.log.Commit(op)
	if err != nil {
		return 0, err
	}
	q.Durable() // forgets the durable generations
	return q.gens.passed(gen), nil
}

// Add is Commit for an operation that must wait. It copies what the record refers to.
func (q *Queue) Add(op Operation) (wal.Gen, error) {
	if err := op.Validate(); err != nil {
		return 0, errors.New(errors.KindInvalid, "the log would refuse the operation: %w", err)
	}
	e := newEntry(op)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.err != nil {
		return 0, q.err
	}
	e.gen = q.newest() + 1
	q.entries = append(q.entries, e)
	q.bytes.Add(e.bytes)
	q.window.arrive(e.bytes)
	if e.Streams {
		q.hold(e)
	}
	if !q.pumping {
		q.pumping = true
		go q.pump()
	}
	return e.gen, nil
}

func (q *Queue) newest() wal.Gen { return q.gens.lastSent().own + wal.Gen(len(q.entries)) }

// upTo returns the entries up to gen, or all of them for 0.
func (q *Queue) upTo(gen wal.Gen) []*entry {
	if gen == 0 {
		return q.entries
	}
	return q.entries[:min(len(q.entries), int(gen-min(gen, q.gens.lastSent().own)))]
}

// Flush implements wal.Log. It sends the waiting data through the log, because the caller may hold a lock that the
// mover needs. A caller without locks calls Drain first.
func (q *Queue) Flush(ctx context.Context, gen wal.Gen) error {
	gen, err := q.awaitSent(ctx, gen, q.bypass)
	if err != nil {
		return err
	}
	if gen != 0 {
		gen = q.gens.inLog(gen)
	}
	return q.log.Flush(ctx, gen)
}

// Drain waits until the operations up to gen (0: all so far) are in the log. It returns the argument for Flush.
func (q *Queue) Drain(ctx context.Context, gen wal.Gen) (wal.Gen, error) {
	return q.awaitSent(ctx, gen, q.hurry)
}

func (q *Queue) awaitSent(ctx context.Context, gen wal.Gen, urge func([]*entry)) (wal.Gen, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if entries := q.upTo(gen); len(entries) > 0 {
		last := entries[len(entries)-1]
		if gen = last.gen; last.sent == nil {
			last.sent = make(chan struct{})
		}
		urge(entries)
		q.mu.Unlock()
		err := await(ctx, last.sent)
		if q.mu.Lock(); err != nil {
			return 0, err
		}
	}
	if gen != 0 && gen <= q.gens.lastSent().own {
		return gen, nil
	}
	return gen, q.err
}

// pump hands the entries to the log until none is left. When the session ends, it stops waiting.
func (q *Queue) pump() {
	for {
		bytes, pause, more := q.next()
		switch {
		case !more:
			return
		case pause > 0:
			select {
			case <-q.wake:
			case <-time.After(pause):
			case <-q.ctx.Done():
			}
		default:
			_ = q.log.Admit(q.ctx, bytes) // Commit reports a final error
			q.seal(q.send())
		}
	}
}

// next returns the size of the first entry, or the time after which to ask again.
func (q *Queue) next() (bytes int, pause time.Duration, more bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.pumping = len(q.entries) > 0; !q.pumping {
		return 0, 0, false
	}
	e := q.entries[0]
	if e.held() {
		pause = q.ripen(e.hold, time.Now())
	}
	return e.Bytes(), pause, true
}

// send commits the first entry, and returns how many bytes have skipped the log.
func (q *Queue) send() (skipped int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[0]
	e.finish()
	if q.err == nil {
		var gen wal.Gen
		if gen, q.err = q.log.Commit(&e.Op); q.err == nil {
			q.gens.sent(pair{e.gen, gen})
			e.Sent(gen, &e.Op, e.pooled)
		} else {
			q.bypass(q.entries)
		}
	}
	q.entries[0], q.entries, q.holds.advanced = nil, q.entries[1:], time.Now()
	q.window.leave(q.bytes.Add(-e.bytes), e.bytes)
	if e.close(); e.pooled {
		q.stats.Pooled++
		return e.bytes
	}
	if e.hold != nil {
		q.stats.Logged++
	}
	return 0
}

// seals counts the data that has skipped the log since the pump last flushed.
type seals struct {
	bytes int64
	last  wal.Gen // of the log
}

// seal flushes after each sealBytes, and waits for the flush before. That bounds the data that is not durable.
func (q *Queue) seal(skipped int64) {
	if q.seals.bytes += skipped; q.seals.bytes < sealBytes {
		return
	}
	if q.seals.last != 0 {
		_ = q.log.Flush(q.ctx, q.seals.last) // Commit reports a final error
	}
	gen := q.LastSent()
	q.seals = seals{last: gen}
	q.host.Go(func(ctx context.Context) { _ = q.log.Flush(ctx, gen) })
}
