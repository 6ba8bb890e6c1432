package direct

import (
	"slices"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/progress"
	"dfs/pool/slot"
)

const (
	// The queue gives up on the pool when it has stood still for stallMax, or when a write has waited for delayMax.
	// A wait for the link does not count: the log would send the same bytes again, over the same link.
	stallMax, delayMax = 1500 * time.Millisecond, 4 * time.Second
	// retryAfter is how long writes go through the log after the pool has failed or was too slow.
	retryAfter = 500 * time.Millisecond
	// The first piece of the queue waits for more writes until it has had none for idleMax, and at most for fillMax.
	// That leaves the rest of a second for its move and its record.
	idleMax, fillMax = 50 * time.Millisecond, 700 * time.Millisecond
	// pauseMax bounds the wait for a writer that is expected to go on: it is paced, or may be waiting for room.
	pauseMax = 400 * time.Millisecond
	// flushBytesMin is the size from which a flush is worth a sync of the pool before that of the log.
	flushBytesMin = 512 << 10
)

// pieceState only advances, and may skip states.
type pieceState uint8

const (
	filling pieceState = iota // more writes are expected
	ready                     // waits for other pieces, to share a sync
	urgent                    // starts a batch as soon as fewer than batchesMax are moving
	moving                    // the mover has the piece; a further write to it gets a new pendingPiece
	ended                     // its writes may go to the log, rewritten or not
)

// pendingPiece is a piece whose writes wait in the queue for its move.
type pendingPiece struct {
	slot.Owner
	state                 pieceState
	bytes                 int64 // of its entries; constant once it is moving
	firstWrite, lastWrite time.Time
	nextBy                time.Time // of its last write
}

// untilIdle returns the time until the piece's writer counts as stopped, which is at least pause after its last write.
func (p *pendingPiece) untilIdle(pause time.Duration, now time.Time) time.Duration {
	left := pause - now.Sub(p.lastWrite)
	if p.state == filling {
		return max(left, p.nextBy.Sub(now))
	}
	return left
}

// pendingPieces is the state from which the queue decides when pieces move. Queue.mu guards it.
type pendingPieces struct {
	open     map[slot.Owner]*pendingPiece // those that are not moving yet
	order    []*pendingPiece              // the same, oldest first, and some that have advanced since the last startBatches
	batches  int                          // that are moving
	lastSent time.Time                    // when an operation last left the queue
	excused  time.Time                    // when the link was last seen holding up the moves
	failed   time.Time                    // when the pool failed; zero again from the next delayed write on
}

// accepts reports whether the writes of a stream are delayed now.
func (ps *pendingPieces) accepts() bool {
	if ps.failed.IsZero() {
		return true
	}
	return ps.batches == 0 && time.Since(ps.failed) >= retryAfter
}

// advance does nothing to a piece that is in a later state already.
func (ps *pendingPieces) advance(p *pendingPiece, state pieceState) {
	if p.state < moving && state >= moving {
		delete(ps.open, p.Owner)
	}
	p.state = max(p.state, state)
}

// join returns the pending piece that a write belongs to.
func (ps *pendingPieces) join(piece slot.Owner, now time.Time) *pendingPiece {
	p := ps.open[piece]
	if p == nil {
		p = &pendingPiece{Owner: piece, firstWrite: now}
		ps.open[piece] = p
		ps.order = append(ps.order, p)
	}
	p.lastWrite = now
	return p
}

// delay makes a write of a stream wait for the move of its piece.
func (q *Queue) delay(e *entry) {
	if retries := !q.pending.failed.IsZero(); retries {
		q.pending.failed = time.Time{}
		q.limit.size = min(q.limit.size, limitBytesFirst)
	}
	q.limit.shrunk = 0
	q.limit.streamed = q.Bytes()
	f := &e.Files[0]
	e.pending = q.pending.join(slot.Owner{Ino: f.New.Ino, Piece: f.First}, time.Now())
	e.pending.bytes += e.bytes
	e.pending.nextBy = e.NextBy
	if endsPiece := e.Movable.End%slot.PieceBytes == 0; endsPiece {
		q.pending.advance(e.pending, ready)
		q.startBatches()
	}
}

// Delays reports whether the queue has a write of a stream to the piece.
func (q *Queue) Delays(piece slot.Owner) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.entries, func(e *entry) bool { return e.pending != nil && e.pending.Owner == piece })
}

// Closed notes that no more writes to a file are expected.
func (q *Queue) Closed(ino uint64) { q.advanceFile(ino, ready) }

// Bypass sends the waiting writes to a file through the log, because the mover cannot get the file's lock.
func (q *Queue) Bypass(ino uint64) { q.advanceFile(ino, ended) }

func (q *Queue) advanceFile(ino uint64, state pieceState) {
	if q.Bytes() == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range q.entries {
		if e.pending != nil && e.pending.Ino == ino {
			q.pending.advance(e.pending, state)
		}
	}
	q.pendingChanged()
}

func (q *Queue) advanceAll(entries []*entry, state pieceState) {
	for _, e := range entries {
		if e.pending != nil {
			q.pending.advance(e.pending, state)
		}
	}
	q.pendingChanged()
}

func (q *Queue) pendingChanged() {
	q.startBatches()
	chans.Wake(q.wake)
}

// bypass lets the entries go to the log with their data.
func (q *Queue) bypass(entries []*entry) { q.advanceAll(entries, ended) }

// giveUp sends all waiting writes through the log, and for retryAfter the new ones too.
func (q *Queue) giveUp() {
	q.pending.failed = time.Now()
	q.bypass(q.entries)
}

// logIsQuicker reports whether so little waits that a move would only add a sync.
func (q *Queue) logIsQuicker() bool { return q.pending.batches == 0 && q.Bytes() < flushBytesMin }

// checkFirstPiece applies the time limits to p, the piece of the first entry. It returns when to look again, or 0 if
// the delay has ended.
func (q *Queue) checkFirstPiece(p *pendingPiece, now time.Time) time.Duration {
	age := now.Sub(p.firstWrite)
	untilGiveUp := q.patienceLeft(age, now)
	if untilGiveUp <= 0 || q.ctx.Err() != nil {
		q.giveUp()
		return 0
	}
	if p.state >= urgent {
		return min(untilGiveUp, q.limit.followLink(q.Bytes()))
	}

	untilDue := min(p.untilIdle(idleMax, now), fillMax-age)
	if untilDue > 0 && !q.limit.full() {
		return min(untilDue, idleMax) // a write that completes the piece does not wake the pump
	}
	if p.state == filling && q.logIsQuicker() {
		q.bypass(q.entries[:1])
		return 0
	}
	q.advanceAll(q.entries[:1], urgent)
	q.urgeIdle(now)
	return min(untilGiveUp, progress.Tick)
}

// patienceLeft returns the time until the queue gives up on the pool, if its first write has that age.
func (q *Queue) patienceLeft(age time.Duration, now time.Time) time.Duration {
	var slack time.Duration
	if age >= progress.Tick && age < progress.ExcusedMax {
		slack = q.link.Slack()
		if progress.IsCrowded(q.link) || q.link.Sending() {
			q.pending.excused = now
		}
	}
	delayed := min(age, now.Sub(q.pending.excused))
	stalled := min(delayed, now.Sub(q.pending.lastSent))
	return min(delayMax-delayed, stallMax-stalled) + slack
}

// urgeIdle moves the unfinished pieces whose writers have stopped. Each would otherwise take a sync of its own.
func (q *Queue) urgeIdle(now time.Time) {
	limit := idleMax
	if q.limit.full() { // a writer may only be waiting for room
		limit = pauseMax
	}
	for _, p := range q.pending.order {
		if p.untilIdle(limit, now) <= 0 {
			q.pending.advance(p, urgent)
		}
	}
	q.startBatches()
}
