package direct

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"dfs/fs/internal/mover"
	"dfs/fs/internal/stock"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/wal"
)

// Mover is what a Queue needs of mover.Mover.
type Mover interface {
	// Writable reports whether the pool takes writes.
	Writable() bool
	// MoveDelayed moves pieces to the pool, which leads to a Rewrite for each that has not changed meanwhile.
	MoveDelayed(ctx context.Context, pieces []slot.Owner) error
	// PutCost is pool.Client.PutCost.
	PutCost() pool.PutCost
	// Wrote notes a write whose data has gone to the log. It does not wait, or call the Queue.
	Wrote(w mover.Write)
}

// Space is what a Queue needs of stock.Stocks.
type Space interface {
	// Committed settles an operation in a generation of the log behind the queue. It does not wait, or call the Queue.
	Committed(gen wal.Gen, op *wal.Op, taken stock.Taken)
}

var (
	_ Mover = (*mover.Mover)(nil)
	_ Space = stock.Stocks{}
)

// Options are the parts of the session with which a Queue works.
type Options struct {
	Log   wal.Log
	Mover Mover
	Space Space
	Link  progress.Link
	// Go runs f in the background. It may drop f when the session is ending.
	Go func(f func(ctx context.Context))
	// FailCheck is that of contents.Session. It does not wait, or call the Queue.
	FailCheck func(finding error) error
	// HasFailedCheck reports whether anybody has called FailCheck. No entry reaches the log after that.
	HasFailedCheck func() bool
	// CacheBytes is the size of the cache in which the waiting blocks stay.
	CacheBytes int64
}

// Queue is a wal.Log with generations of its own. It is safe for concurrent use. An empty Queue has no goroutine, and
// passes each call on to the log.
type Queue struct {
	ctx   context.Context // ends with the session
	log   wal.Log
	mover Mover
	space Space
	link  progress.Link
	spawn func(f func(ctx context.Context))
	gens  generations
	wake  chan struct{} // makes the pump look at the first entry again
	bytes atomic.Int64  // of the entries; changes under mu
	seals seals         // belongs to the pump

	sealBytes      int64
	fail           func(finding error) error
	hasFailedCheck func() bool

	mu      sync.Mutex
	err     error    // the log's final one
	entries []*entry // of consecutive generations
	flushed wal.Gen  // the newest generation for which Flush or Drain was called
	pumping bool
	pending pendingPieces
	limit   sizeLimit
	pause   pause
	stats   Stats
}

var _ wal.Log = (*Queue)(nil)

// New returns an empty Queue. ctx ends with the session.
func New(ctx context.Context, opts Options) *Queue {
	return &Queue{
		ctx:     ctx,
		log:     opts.Log,
		mover:   opts.Mover,
		space:   opts.Space,
		link:    opts.Link,
		spawn:   opts.Go,
		wake:    make(chan struct{}, 1),
		pending: pendingPieces{open: map[slot.Owner]*pendingPiece{}},
		limit:   newSizeLimit(opts.CacheBytes, opts.Link),

		sealBytes:      sealBytesFor(opts.CacheBytes),
		fail:           opts.FailCheck,
		hasFailedCheck: opts.HasFailedCheck,
	}
}

// Bytes returns the size of the waiting operations. It is 0 exactly if the space of all of them is settled.
func (q *Queue) Bytes() int64 { return q.bytes.Load() }

// Stats describes a Queue.
type Stats struct {
	HeldBytes      int64  // dirty data that has not reached the log
	Pooled, Logged uint64 // the delayed writes so far, by the way that their data took
}

// Stats returns the current figures.
func (q *Queue) Stats() Stats {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stats.HeldBytes = q.Bytes()
	return q.stats
}

// LastSent returns the log's generation of the last operation that has left the queue or passed it.
func (q *Queue) LastSent() wal.Gen { return q.gens.lastSent().log }

// newest returns the generation of the last operation. The caller holds q.mu.
func (q *Queue) newest() wal.Gen { return q.gens.lastSent().own + wal.Gen(len(q.entries)) }

// Expect implements wal.Log.
func (q *Queue) Expect(d time.Duration) { q.log.Expect(d) }

// Durable implements wal.Log.
func (q *Queue) Durable() wal.Gen { return q.gens.durableAt(q.log.Durable()) }

// LastIndex implements wal.Log.
func (q *Queue) LastIndex() uint64 { return q.log.LastIndex() }

func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Commit implements wal.Log. Unless the queue is empty, an operation that changes an inode must use Add instead.
// Commit settles no space.
func (q *Queue) Commit(op *wal.Op) (wal.Gen, error) {
	q.mu.Lock()
	if len(q.entries) > 0 || q.err != nil {
		q.mu.Unlock()
		return q.Add(Operation{Op: *op, fromCommit: true})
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
	q.limit.arrive(e.bytes)
	if e.Streams && q.pending.accepts() {
		q.delay(e)
	}
	if !q.pumping {
		q.pumping = true
		go q.pump()
	}
	return e.gen, nil
}
