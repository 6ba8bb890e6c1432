package direct

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/pool/slot"
)

const (
	// The queue gives up on the pool when it has stood still for stallMax, or when a write has waited for holdMax.
	stallMax, holdMax = 1500 * time.Millisecond, 4 * time.Second
	// retryAfter is how long writes go through the log after the pool has failed or was too slow.
	retryAfter = 500 * time.Millisecond
	// The first piece of the queue waits for more writes until it has rested for restMax, and at most for fillMax.
	restMax, fillMax = 50 * time.Millisecond, 400 * time.Millisecond
	// flushBytesMin is the size from which a flush is worth a sync of the pool before that of the log.
	flushBytesMin = 512 << 10
	// batchesMax is small, because batches that start together end in any order.
	batchesMax = 5
)

type holdState uint8

const (
	filling holdState = iota // more writes are expected
	ready                    // waits for other pieces, to share a sync
	urgent                   // waits for a worker
	moving
	ended
)

// hold keeps the writes to one piece in the queue.
type hold struct {
	slot.Owner
	state         holdState
	born, written time.Time
}

// holds decides when pieces move. Queue.mu guards it.
type holds struct {
	open     map[slot.Owner]*hold // those that are not moving yet
	order    []*hold              // the same, oldest first, and some that have ended
	batches  int                  // that are moving
	advanced time.Time            // when an operation last left the queue
	failed   time.Time            // zero after the next hold
}

// Accepts reports whether the writes of a stream are held now.
func (q *Queue) Accepts() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.holds.accepts()
}

func (hs *holds) accepts() bool {
	return hs.failed.IsZero() || hs.batches == 0 && time.Since(hs.failed) >= retryAfter
}

func (hs *holds) set(h *hold, state holdState) {
	if h.state < moving && state >= moving {
		delete(hs.open, h.Owner)
	}
	h.state = max(h.state, state)
}

// hold makes a write wait for the move of its piece.
func (q *Queue) hold(e *entry) {
	hs, f, now := &q.holds, &e.Files[0], time.Now()
	if e.Streams = f.End == f.First+1; !e.Streams || !hs.accepts() {
		return
	}
	if !hs.failed.IsZero() {
		q.window.size = windowBytesMin
	}
	owner := slot.Owner{Ino: f.New.Ino, Piece: f.First}
	if e.hold = hs.open[owner]; e.hold == nil {
		e.hold = &hold{Owner: owner, born: now}
		hs.open[owner], hs.order = e.hold, append(hs.order, e.hold)
	}
	e.hold.written, hs.failed, q.window.closing = now, time.Time{}, 0
	if e.EndsPiece {
		hs.set(e.hold, ready)
		q.dispatch()
	}
}

// Closed notes that no more writes to a file are expected.
func (q *Queue) Closed(ino uint64) { q.setFile(ino, ready) }

// DrainFile is Drain for the held writes to one file. Meanwhile large operations wait, so that few new ones follow.
func (q *Queue) DrainFile(ctx context.Context, ino uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if slices.ContainsFunc(q.entries, func(e *entry) bool { return e.held() && e.hold.Ino == ino }) {
		q.window.shut++
		q.mu.Unlock()
		_, _ = q.Drain(ctx, 0) // the caller's Flush reports an error
		q.mu.Lock()
		q.window.shut--
	}
}

// Bypass sends the waiting writes to a file through the log, because the mover cannot get the file's lock.
func (q *Queue) Bypass(ino uint64) { q.setFile(ino, ended) }

func (q *Queue) setFile(ino uint64, state holdState) {
	if q.Bytes() == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range q.entries {
		if e.hold != nil && e.hold.Ino == ino {
			q.holds.set(e.hold, state)
		}
	}
	q.dispatch()
	chans.Wake(q.wake)
}

func (q *Queue) setAll(entries []*entry, state holdState) {
	for _, e := range entries {
		if e.hold != nil {
			q.holds.set(e.hold, state)
		}
	}
	q.dispatch()
	chans.Wake(q.wake)
}

func (q *Queue) bypass(entries []*entry) { q.setAll(entries, ended) }

// hurry gets the entries into the log by the quicker way.
func (q *Queue) hurry(entries []*entry) {
	if q.window.full() && !entries[len(entries)-1].Streams {
		q.window.contendedUntil = time.Now().Add(contentionLasts)
	}
	if q.small() {
		q.bypass(entries)
	} else {
		q.setAll(entries, urgent)
	}
}

func (q *Queue) small() bool { return q.holds.batches == 0 && q.Bytes() < flushBytesMin }

// ripen applies the time limits to the first hold of the queue. It returns when to look again, or 0 if the hold has ended.
func (q *Queue) ripen(h *hold, now time.Time) time.Duration {
	age := now.Sub(h.born)
	left := min(holdMax-age, stallMax-min(age, now.Sub(q.holds.advanced)))
	if left <= 0 || q.ctx.Err() != nil {
		q.fail()
		return 0
	}
	if h.state < urgent {
		if pause := min(restMax-now.Sub(h.written), fillMax-age); pause > 0 && !q.window.full() {
			return pause
		}
		if h.state == filling && q.small() {
			q.bypass(q.entries[:1])
			return 0
		}
		q.setAll(q.entries[:1], urgent)
		q.urgeRested(now)
	}
	return left
}

// urgeRested moves the unfinished pieces whose writers have stopped. Each would otherwise take a sync of its own.
func (q *Queue) urgeRested(now time.Time) {
	for _, h := range q.holds.order {
		if rest := now.Sub(h.written); rest >= fillMax || rest >= restMax && !q.window.full() {
			q.holds.set(h, urgent)
		}
	}
	q.dispatch()
}

// fail sends all waiting writes through the log.
func (q *Queue) fail() {
	q.holds.failed = time.Now()
	q.bypass(q.entries)
}

// dispatch starts each batch that is full or has an urgent piece.
func (q *Queue) dispatch() {
	for hs, size := &q.holds, q.window.batchPieces(); ; hs.batches++ {
		hs.order = slices.DeleteFunc(hs.order, func(h *hold) bool { return h.state >= moving })
		var batch []*hold
		due := false
		for _, h := range hs.order {
			if h.state != filling && len(batch) < size {
				batch = append(batch, h)
				due = due || h.state == urgent || len(batch) == size
			}
		}
		if !due || hs.batches == batchesMax {
			return
		}
		for _, h := range batch {
			hs.set(h, moving)
		}
		q.host.Go(func(ctx context.Context) { q.move(ctx, batch) })
	}
}

func (q *Queue) move(ctx context.Context, batch []*hold) {
	pieces := make([]slot.Owner, len(batch))
	for i, h := range batch {
		pieces[i] = h.Owner
	}
	err := q.host.Move(ctx, pieces)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.holds.batches--; err != nil {
		q.fail()
		return
	}
	for _, h := range batch {
		q.holds.set(h, ended)
	}
	q.window.sample(q.Bytes(), len(batch), time.Since(batch[len(batch)-1].written))
	q.dispatch()
	chans.Wake(q.wake)
}
