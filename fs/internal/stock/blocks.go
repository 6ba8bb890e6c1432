// Package stock keeps a session's stock of reserved blocks and of unused inode numbers. It also limits the
// session's overwrites, which take space while snapshots exist.
//
// The replicated state machine hands out both in batches, so that most operations need no round trip. A stock is
// refilled in the background when half a batch is left, and in the foreground when it is empty. Unused blocks are
// free again after a recall, or when the writer ends. Unused inode numbers are never handed out again.
//
// Each type has one mutex, which is never held while the cluster is asked. The caller bounds all waits with its context.
package stock

import (
	"context"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/wal"
)

// ErrFull is in the chain of every error for lack of free blocks. Other errors of KindNoSpace concern a directory or
// an inode without room, and freeing blocks does not cure them.
var ErrFull = errors.New(errors.KindNoSpace, "the block store is full: remove files or add capacity")

const (
	// scarceFor is how long after a refusal the batch stays smaller.
	scarceFor = 2 * time.Second
	// A refusal divides the batch by batchDivisor. Below batchMin blocks, only the needed blocks are requested.
	batchDivisor, batchMin = 4, 256
)

// BlockSource is what Blocks needs of its session.
type BlockSource interface {
	// Reserve reserves n more blocks for the session's writer. KindNoSpace if they are not free.
	Reserve(ctx context.Context, n uint64) error
	// Flush makes all committed operations durable.
	Flush(ctx context.Context) error
	// Settle has the leader recall the unused reservations of all sessions.
	Settle(ctx context.Context) error
	// Go runs f in the background. It may drop f when the session is ending.
	Go(f func(ctx context.Context))
}

// Blocks is the reserved space of one session. It is safe for concurrent use.
//
// Invariant: the stock is at most the writer's reservation, less what its pending records will use.
type Blocks struct {
	source BlockSource
	batch  int64
	ended  <-chan struct{}

	mu          sync.Mutex
	stock       int64
	gen         wal.Gen       // the generation of the last committed operation
	genSum      int64         // the sum of the deltas in gen
	refill      chan struct{} // closed when the background refill ends; nil: none runs
	scarceUntil time.Time
	scarceBatch int64 // replaces batch until scarceUntil
}

// NewBlocks returns an empty stock. ended is closed when the session ends.
func NewBlocks(source BlockSource, batch uint64, ended <-chan struct{}) *Blocks {
	return &Blocks{source: source, batch: int64(batch), ended: ended}
}

// TryTake takes n blocks if they are in stock. It does not wait.
func (b *Blocks) TryTake(n int64) bool {
	if n <= 0 {
		return true
	}
	b.mu.Lock()
	if b.stock < n {
		b.mu.Unlock()
		return false
	}
	b.stock -= n
	low := b.stock < b.batch/2 && b.refill == nil && b.stock < b.batchLocked()/2
	if low {
		b.refill = make(chan struct{})
	}
	b.mu.Unlock()
	if low {
		b.source.Go(b.runRefill)
	}
	return true
}

// Prefill starts a refill if the stock is empty. It does not wait.
func (b *Blocks) Prefill() {
	b.mu.Lock()
	isNeeded := b.stock == 0 && b.refill == nil
	if isNeeded {
		b.refill = make(chan struct{})
	}
	b.mu.Unlock()
	if isNeeded {
		b.source.Go(b.runRefill)
	}
}

// Take gets n blocks from the cluster after TryTake has failed. ErrFull if there are not enough.
func (b *Blocks) Take(ctx context.Context, n int64) error {
	if err := b.awaitRefill(ctx); err != nil {
		return err
	}
	if b.TryTake(n) {
		return nil
	}
	if err := b.reserveBatch(ctx, n); !errors.Is(err, errors.KindNoSpace) {
		return err
	}
	err := b.takeScarce(ctx, n)
	if err != ErrFull {
		return err
	}
	if err := b.source.Settle(ctx); err != nil {
		return err
	}
	return b.takeScarce(ctx, n)
}

// reserveBatch reserves n blocks for the caller, and the largest batch that fits for the stock. KindNoSpace if none does.
func (b *Blocks) reserveBatch(ctx context.Context, n int64) error {
	b.mu.Lock()
	batch := b.batchLocked()
	b.mu.Unlock()
	for batch > 0 {
		err := b.source.Reserve(ctx, uint64(n+batch))
		if err == nil {
			b.Return(batch)
		}
		if !errors.Is(err, errors.KindNoSpace) {
			return err
		}
		batch /= batchDivisor
		if batch < batchMin {
			batch = 0
		}
		batch = b.limitBatch(batch)
	}
	return ErrFull
}

// NoteScarce stops the requests for batches for a while.
func (b *Blocks) NoteScarce() { b.limitBatch(0) }

// limitBatch bounds the batch for a while, and returns it.
func (b *Blocks) limitBatch(most int64) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.scarceBatch = min(most, b.batchLocked())
	b.scarceUntil = time.Now().Add(scarceFor)
	return b.scarceBatch
}

// takeScarce tries all that this session can do: pending records may free blocks, a refill may be in flight, and the
// stock may cover a part of n.
func (b *Blocks) takeScarce(ctx context.Context, n int64) error {
	if err := b.source.Flush(ctx); err != nil {
		return err
	}
	if err := b.awaitRefill(ctx); err != nil {
		return err
	}
	b.mu.Lock()
	have := min(b.stock, n)
	b.stock -= have
	b.mu.Unlock()
	if have == n {
		return nil
	}
	err := b.source.Reserve(ctx, uint64(n-have))
	if err != nil {
		b.Return(have)
	}
	if errors.Is(err, errors.KindNoSpace) {
		return ErrFull
	}
	return err
}

// Return puts back n blocks that an operation took and did not commit.
func (b *Blocks) Return(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stock += n
}

// Committed settles an operation that took some blocks and changed the used count by delta. Calls come in log order.
// One generation is one record, and a record uses only the positive sum of its deltas. So an operation that frees
// blocks returns to the stock what earlier operations of the same generation took. The result is the change in
// the record's use of the reservation.
func (b *Blocks) Committed(gen wal.Gen, delta, taken int64) (used int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if gen != b.gen {
		b.gen, b.genSum = gen, 0
	}
	before := max(0, b.genSum)
	b.genSum += delta
	used = max(0, b.genSum) - before
	b.stock += taken - used
	if delta < 0 && b.scarceBatch == 0 {
		b.scarceUntil = time.Time{}
	}
	return used
}

// Stock is the number of reserved blocks that no operation has taken.
func (b *Blocks) Stock() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.stock
}

// TakeAll empties the stock and returns what it held.
func (b *Blocks) TakeAll() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := b.stock
	b.stock = 0
	return n
}

func (b *Blocks) batchLocked() int64 {
	if time.Now().Before(b.scarceUntil) {
		return b.scarceBatch
	}
	return b.batch
}

func (b *Blocks) runRefill(ctx context.Context) {
	_ = b.reserveBatch(ctx, 0) // Take asks again
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.refill)
	b.refill = nil
}

func (b *Blocks) awaitRefill(ctx context.Context) error {
	b.mu.Lock()
	refill := b.refill
	b.mu.Unlock()
	if refill == nil {
		return nil
	}
	select {
	case <-refill:
		return nil
	case <-b.ended: // the refill may never have started
		return errors.Of(errors.KindSessionEnded)
	case <-ctx.Done():
		return ctx.Err()
	}
}
