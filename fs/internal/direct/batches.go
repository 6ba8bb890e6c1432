package direct

import (
	"context"
	"slices"
	"time"

	"dfs/internal/pool/slot"
)

// At most batchesMax batches of batchPiecesMax pieces move at a time. That bounds the buffers of their copies.
const batchesMax, batchPiecesMax = 5, 32

// startBatches hands each batch that is due to the mover. The pieces of a batch share a sync of the pool's disks.
func (q *Queue) startBatches() {
	for {
		batch, due := q.holds.nextBatch(q.window.batchBytes())
		if !due || q.holds.batches == batchesMax {
			return
		}
		for _, h := range batch {
			q.holds.advance(h, moving)
		}
		q.holds.batches++
		q.spawn(func(ctx context.Context) { q.moveBatch(ctx, batch) })
	}
}

// nextBatch returns the oldest holds that are ready or urgent, until they have fullBytes. They are due if the batch
// is full, or if one is urgent.
func (hs *holds) nextBatch(fullBytes int64) (batch []*hold, due bool) {
	var bytes int64
	hs.order = slices.DeleteFunc(hs.order, func(h *hold) bool { return h.state >= moving })
	for _, h := range hs.order {
		if h.state == filling {
			continue
		}
		batch = append(batch, h)
		bytes += h.bytes
		if bytes >= fullBytes || len(batch) == batchPiecesMax {
			return batch, true
		}
		if h.state == urgent {
			due = true
		}
	}
	return batch, due
}

// moveBatch waits for the mover without q.mu, and then ends the holds, whether or not their writes were rewritten.
func (q *Queue) moveBatch(ctx context.Context, batch []*hold) {
	pieces := make([]slot.Owner, len(batch))
	var bytes int64
	for i, h := range batch {
		pieces[i] = h.Owner
		bytes += h.bytes
	}
	err := q.mover.MoveHeld(ctx, pieces)

	q.mu.Lock()
	defer q.mu.Unlock()
	q.holds.batches--
	if err != nil {
		q.giveUp()
		return
	}
	for _, h := range batch {
		q.holds.advance(h, ended)
	}
	newest := batch[len(batch)-1]
	q.window.resize(q.Bytes(), bytes, time.Since(newest.lastWrite))
	q.holdsChanged()
}
