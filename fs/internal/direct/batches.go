package direct

import (
	"context"
	"slices"
	"time"

	"dfs/pool/slot"
)

// At most batchesMax batches of batchPiecesMax pieces move at a time. That bounds the buffers of their copies.
const batchesMax, batchPiecesMax = 8, 20

// startBatches hands each batch that is due to the mover. The pieces of a batch share a Put.
func (q *Queue) startBatches() {
	for {
		batch, due := q.pending.nextBatch(q.limit.batchBytes())
		if !due || q.pending.batches == batchesMax {
			return
		}
		for _, p := range batch {
			q.pending.advance(p, moving)
		}
		q.pending.batches++
		q.spawn(func(ctx context.Context) { q.moveBatch(ctx, batch) })
	}
}

// nextBatch returns the oldest pieces that are ready or urgent, until they have fullBytes in whole runs of slots. They
// are due if the batch is full, or if one is urgent.
func (ps *pendingPieces) nextBatch(fullBytes int64) (batch []*pendingPiece, due bool) {
	var bytes int64
	ps.order = slices.DeleteFunc(ps.order, func(p *pendingPiece) bool { return p.state >= moving })
	for _, p := range ps.order {
		if p.state == filling {
			continue
		}
		batch = append(batch, p)
		bytes += p.bytes
		if wholeRuns := len(batch)%slot.PerRun == 0; wholeRuns && bytes >= fullBytes || len(batch) == batchPiecesMax {
			return batch, true
		}
		if p.state == urgent {
			due = true
		}
	}
	return batch, due
}

// moveBatch waits for the mover without q.mu, and then ends the delays, whether or not the writes were rewritten.
func (q *Queue) moveBatch(ctx context.Context, batch []*pendingPiece) {
	pieces := make([]slot.Owner, len(batch))
	var bytes int64
	for i, p := range batch {
		pieces[i] = p.Owner
		bytes += p.bytes
	}
	err := q.mover.MoveDelayed(ctx, pieces)

	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending.batches--
	if err != nil {
		q.giveUp()
		return
	}
	for _, p := range batch {
		q.pending.advance(p, ended)
	}
	newest := batch[len(batch)-1]
	q.limit.resize(q.Bytes(), bytes, time.Since(newest.lastWrite), q.mover.PutCost())
	q.pendingChanged()
}
