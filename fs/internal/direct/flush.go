package direct

import (
	"cmp"
	"context"

	"dfs/wal"
)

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

// awaitSent waits until the entries up to gen have left the queue, and returns the generation of the last one, or gen
// if none was waiting. It first calls urge for these entries, under q.mu.
func (q *Queue) awaitSent(ctx context.Context, gen wal.Gen, urge func([]*entry)) (wal.Gen, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.flushed = max(q.flushed, cmp.Or(gen, q.newest()))
	if entries := q.upTo(gen); len(entries) > 0 {
		last := entries[len(entries)-1]
		gen = last.gen
		gone := last.whenGone()
		urge(entries)

		q.mu.Unlock()
		err := await(ctx, gone)
		q.mu.Lock()
		if err != nil {
			return 0, err
		}
	}
	if inLog := gen != 0 && gen <= q.gens.lastSent().own; inLog {
		return gen, nil
	}
	return gen, q.err
}

// upTo returns the entries up to gen, or all of them for 0.
func (q *Queue) upTo(gen wal.Gen) []*entry {
	if gen == 0 {
		return q.entries
	}
	sent := q.gens.lastSent().own
	if gen <= sent {
		return nil
	}
	return q.entries[:min(len(q.entries), int(gen-sent))]
}

// hurry gets the entries into the log by the quicker way: with their data if it is little, and otherwise by a move.
func (q *Queue) hurry(entries []*entry) {
	if q.logIsQuicker() {
		q.bypass(entries)
	} else {
		q.advanceAll(entries, urgent)
	}
}
