package direct

import (
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/pool/slot"
)

const (
	// The queue gives up on the pool when it has stood still for stallMax, or when a write has waited for holdMax.
	stallMax, holdMax = 1500 * time.Millisecond, 4 * time.Second
	// retryAfter is how long writes go through the log after the pool has failed or was too slow.
	retryAfter = 500 * time.Millisecond
	// The first piece of the queue waits for more writes until it has had none for idleMax, and at most for fillMax.
	idleMax, fillMax = 50 * time.Millisecond, 400 * time.Millisecond
	// flushBytesMin is the size from which a flush is worth a sync of the pool before that of the log.
	flushBytesMin = 512 << 10
)

// holdState only advances, and may skip states.
type holdState uint8

const (
	filling holdState = iota // more writes are expected
	ready                    // waits for other pieces, to share a sync
	urgent                   // starts a batch as soon as fewer than batchesMax are moving
	moving                   // the mover has the piece; a further write to it gets a new hold
	ended                    // its writes may go to the log, rewritten or not
)

// hold keeps the writes to one piece in the queue.
type hold struct {
	slot.Owner
	state                 holdState
	bytes                 int64 // of its entries; constant once it is moving
	firstWrite, lastWrite time.Time
}

// holds is the state from which the queue decides when pieces move. Queue.mu guards it.
type holds struct {
	open     map[slot.Owner]*hold // those that are not moving yet
	order    []*hold              // the same, oldest first, and some that have advanced since the last startBatches
	batches  int                  // that are moving
	lastSent time.Time            // when an operation last left the queue
	failed   time.Time            // when the pool failed; zero again from the next held write on
}

// accepts reports whether the writes of a stream are held now.
func (hs *holds) accepts() bool {
	if hs.failed.IsZero() {
		return true
	}
	return hs.batches == 0 && time.Since(hs.failed) >= retryAfter
}

// advance does nothing to a hold that is in a later state already.
func (hs *holds) advance(h *hold, state holdState) {
	if h.state < moving && state >= moving {
		delete(hs.open, h.Owner)
	}
	h.state = max(h.state, state)
}

// join returns the hold for a write to a piece.
func (hs *holds) join(piece slot.Owner, now time.Time) *hold {
	h := hs.open[piece]
	if h == nil {
		h = &hold{Owner: piece, firstWrite: now}
		hs.open[piece] = h
		hs.order = append(hs.order, h)
	}
	h.lastWrite = now
	return h
}

// hold makes a write of a stream wait for the move of its piece.
func (q *Queue) hold(e *entry) {
	if retries := !q.holds.failed.IsZero(); retries {
		q.holds.failed = time.Time{}
		q.window.size = windowBytesMin
	}
	q.window.shrunk = 0
	f := &e.Files[0]
	e.hold = q.holds.join(slot.Owner{Ino: f.New.Ino, Piece: f.First}, time.Now())
	e.hold.bytes += e.bytes
	if endsPiece := e.Movable.End%slot.PieceBytes == 0; endsPiece {
		q.holds.advance(e.hold, ready)
		q.startBatches()
	}
}

// Closed notes that no more writes to a file are expected.
func (q *Queue) Closed(ino uint64) { q.advanceFile(ino, ready) }

// Bypass sends the waiting writes to a file through the log, because the mover cannot get the file's lock.
func (q *Queue) Bypass(ino uint64) { q.advanceFile(ino, ended) }

func (q *Queue) advanceFile(ino uint64, state holdState) {
	if q.Bytes() == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range q.entries {
		if e.hold != nil && e.hold.Ino == ino {
			q.holds.advance(e.hold, state)
		}
	}
	q.holdsChanged()
}

func (q *Queue) advanceAll(entries []*entry, state holdState) {
	for _, e := range entries {
		if e.hold != nil {
			q.holds.advance(e.hold, state)
		}
	}
	q.holdsChanged()
}

func (q *Queue) holdsChanged() {
	q.startBatches()
	chans.Wake(q.wake)
}

// bypass lets the entries go to the log with their data.
func (q *Queue) bypass(entries []*entry) { q.advanceAll(entries, ended) }

// giveUp sends all waiting writes through the log, and for retryAfter the new ones too.
func (q *Queue) giveUp() {
	q.holds.failed = time.Now()
	q.bypass(q.entries)
}

// logIsQuicker reports whether so little waits that a move would only add a sync.
func (q *Queue) logIsQuicker() bool { return q.holds.batches == 0 && q.Bytes() < flushBytesMin }

// checkFirstHold applies the time limits to h, the hold of the first entry. It returns when to look again, or 0 if the
// hold has ended.
func (q *Queue) checkFirstHold(h *hold, now time.Time) time.Duration {
	age := now.Sub(h.firstWrite)
	stalled := min(age, now.Sub(q.holds.lastSent))
	untilGiveUp := min(holdMax-age, stallMax-stalled)
	if untilGiveUp <= 0 || q.ctx.Err() != nil {
		q.giveUp()
		return 0
	}
	if h.state >= urgent {
		return untilGiveUp
	}

	idle := now.Sub(h.lastWrite)
	untilDue := min(idleMax-idle, fillMax-age)
	if untilDue > 0 && !q.window.full() {
		return untilDue
	}
	if h.state == filling && q.logIsQuicker() {
		q.bypass(q.entries[:1])
		return 0
	}
	q.advanceAll(q.entries[:1], urgent)
	q.urgeIdle(now)
	return untilGiveUp
}

// urgeIdle moves the unfinished pieces whose writers have stopped. Each would otherwise take a sync of its own.
func (q *Queue) urgeIdle(now time.Time) {
	limit := idleMax
	if q.window.full() { // a writer may only be waiting for room
		limit = fillMax
	}
	for _, h := range q.holds.order {
		if now.Sub(h.lastWrite) >= limit {
			q.holds.advance(h, urgent)
		}
	}
	q.startBatches()
}
