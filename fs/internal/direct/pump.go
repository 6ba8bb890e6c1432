package direct

import (
	"context"
	"time"

	"dfs/wal"
)

// sealBytesFor returns how much data one record points to. Such records are small, so the log would seal them too late.
// But each costs a sync, which a lone box makes on a hard disk that the stream keeps busy.
func sealBytesFor(cacheBytes int64) int64 { return min(max(cacheBytes/8, 8<<20), 32<<20) }

// pump hands the entries to the log until none is left. It is the only goroutine that removes entries. When the session
// ends, it stops waiting for pending pieces.
func (q *Queue) pump() {
	for {
		first, ok := q.peek()
		if !ok {
			return
		}
		if first.isUnderWay {
			q.log.Expect(first.pause)
		}
		if first.pause > 0 {
			q.sleep(first.pause)
			continue
		}
		_ = q.log.Admit(q.ctx, first.recordBytes) // Commit reports a final error
		pooledBytes := q.sendFirst()
		q.seal(pooledBytes)
	}
}

// head describes the first entry.
type head struct {
	recordBytes int
	pause       time.Duration // after which to look again; 0 if the entry may go to the log
	isUnderWay  bool          // it waits only for the pool, and its writer is not paced
}

// peek describes the first entry. If there is none, the pump must end, and the next Add starts another.
func (q *Queue) peek() (first head, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.entries) == 0 {
		q.pumping = false
		return head{}, false
	}
	e := q.entries[0]
	if e.delayed() {
		first.pause = q.checkFirstPiece(e.pending, time.Now())
		first.isUnderWay = e.pending.state >= ready && e.NextBy.IsZero()
	}
	first.recordBytes = e.Bytes()
	return first, true
}

func (q *Queue) sleep(atMost time.Duration) {
	select {
	case <-q.wake:
	case <-time.After(atMost):
	case <-q.ctx.Done():
	}
}

// sendFirst commits the first entry and removes it. It returns the entry's size if its data has gone to the pool.
// After the log's final error it only removes the entry.
func (q *Queue) sendFirst() (pooledBytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[0]
	if q.err == nil {
		q.commit(e)
	}
	q.entries[0] = nil
	q.entries = q.entries[1:]
	q.pending.lastSent = time.Now()
	queued := q.bytes.Add(-e.bytes)
	q.limit.leave(queued, e.bytes)
	q.sealPaced(e)
	e.release()

	if e.pooled {
		q.stats.Pooled++
		return e.bytes
	}
	if e.pending != nil {
		q.stats.Logged++
	}
	return 0
}

func (q *Queue) commit(e *entry) {
	gen, err := q.commitVerified(e)
	if err != nil {
		q.err = err
		q.bypass(q.entries)
		return
	}
	q.gens.sent(pair{own: e.gen, log: gen})
	if !e.fromCommit {
		q.space.Committed(gen, &e.Op, e.Taken)
	}
	if e.Movable.Ino != 0 && !e.pooled {
		q.mover.Wrote(e.Movable)
	}
}

// seals counts the data that has skipped the log since the pump last started a flush.
type seals struct {
	bytes    int64
	flushing wal.Gen // the log's generation of that flush
	paced    bool    // a write of a paced run has left since
}

// sealPaced starts a flush when the queue has emptied after paced writes. They have waited for most of a second, and
// the log of a busy mount would keep them for another. While the queue holds the later operations, the log is idle, and
// flushes by itself.
func (q *Queue) sealPaced(sent *entry) {
	q.seals.paced = q.seals.paced || !sent.NextBy.IsZero()
	if q.seals.paced && len(q.entries) == 0 {
		q.seals.paced = false
		q.startFlush(q.LastSent())
	}
}

// seal starts a flush after each sealBytes, and first waits for the flush before. That bounds the data that is not
// durable.
func (q *Queue) seal(pooledBytes int64) {
	q.seals.bytes += pooledBytes
	if q.seals.bytes < q.sealBytes {
		return
	}
	if q.seals.flushing != 0 {
		_ = q.log.Flush(q.ctx, q.seals.flushing) // Commit reports a final error
	}
	gen := q.LastSent()
	q.seals = seals{flushing: gen}
	q.startFlush(gen)
}

func (q *Queue) startFlush(gen wal.Gen) {
	q.spawn(func(ctx context.Context) { _ = q.log.Flush(ctx, gen) })
}
