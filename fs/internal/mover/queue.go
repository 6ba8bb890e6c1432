package mover

import (
	"slices"
	"time"

	"dfs/pool/filemap"
	"dfs/pool/slot"
)

const (
	// trackedMax bounds the pieces that a session remembers: 8 GiB of files.
	trackedMax = 1 << 15
	// tailRest is how long the last piece of a new file must rest before it moves.
	tailRest = 2 * time.Second
	// forgetAfter is when a piece that has not moved is left to the leader.
	forgetAfter = time.Minute
	// postponedMax replaces it on a slow link. A writer that needs room may have to wait for as long.
	postponedMax = 10 * time.Second
	// bulkBytes is the size from which an overwrite counts as part of a stream.
	bulkBytes = 128 << 10
)

// Write describes a write of the bytes [Off, End) to a file that may move.
type Write struct {
	Ino, Off, End uint64
	Appends       bool      // it ends at the end of the file
	Fresh         bool      // it extends the file, or fills blocks that were never written
	Stored        slot.Mask // unless it streams: the blocks of its first piece that were in the store before
}

// Streams reports whether the write may be part of a stream.
func (w Write) Streams() bool { return w.Fresh || w.End-w.Off >= bulkBytes }

// queue decides when the pieces that a session has written are due. Small overwrites make a piece due only when the
// store is short of room.
type queue struct {
	pieces map[slot.Owner]tracked
	due    []slot.Owner          // oldest first
	moving map[slot.Owner]uint64 // the pieces between take and finish, with the blocks that each frees
}

type tracked struct {
	written    time.Time
	stored     slot.Mask // the blocks that are known to be in the store
	streamed   slot.Mask // the blocks that a stream has completed
	edge, tail bool      // a stream has written the piece's first or last byte, and the file's last
	due        bool
}

func (p tracked) blocks() uint64 { return uint64(p.stored.Count()) }

func (q *queue) note(w Write, now time.Time) {
	stream := w.Streams()
	if w.Fresh && w.Off < filemap.FileBytesMin {
		w.Off = 0 // the writes to a file that was still small were not reported
	}
	for base := w.Off / slot.PieceBytes * slot.PieceBytes; base < w.End; base += slot.PieceBytes {
		o := slot.Owner{Ino: w.Ino, Piece: base / slot.PieceBytes}
		p, known := q.pieces[o]
		if !known && len(q.pieces) >= trackedMax {
			continue
		}
		from, to := max(w.Off, base)-base, min(w.End-base, slot.PieceBytes)
		_, moving := q.moving[o] // the earlier blocks are then about to leave
		if !stream && base <= w.Off && !moving {
			p.stored = w.Stored
		}
		p.stored |= slot.Run(int(from/slot.BlockSize), int((to+slot.BlockSize-1)/slot.BlockSize))
		p.written = now
		if stream {
			p.streamed |= slot.Run(int(from/slot.BlockSize), int(to/slot.BlockSize))
			p.edge, p.tail = p.edge || from == 0 || to == slot.PieceBytes, p.tail || w.Appends
		}
		if q.pieces[o] = p; p.streamed == slot.Full {
			q.schedule(o)
		}
	}
}

func (q *queue) schedule(o slot.Owner) {
	if p := q.pieces[o]; !p.due {
		p.due = true
		q.pieces[o], q.due = p, append(q.due, o)
	}
}

// age schedules postponed pieces and the tails that have rested, and forgets old pieces. If a writer waits for room,
// tails do not rest, and some piece is due afterwards unless there is none.
func (q *queue) age(now time.Time, writerWaits bool) {
	before := len(q.due)
	for o, p := range q.pieces {
		switch rest := now.Sub(p.written); {
		case p.due:
		case p.streamed == slot.Full, p.tail && writerWaits, p.tail && p.edge && rest >= tailRest:
			q.schedule(o)
		case rest >= forgetAfter:
			delete(q.pieces, o)
		}
	}
	slices.SortFunc(q.due[before:], slot.Owner.Compare)
	if writerWaits && len(q.due) == 0 {
		q.scheduleFullest(slot.PieceBlocks)
	}
	if len(q.pieces) >= trackedMax*7/8 {
		q.forgetEmptiest()
	}
}

// postpone keeps the due pieces from moving now, because a slow link would carry their data a second time. A piece
// that was written within postponedMax may become due again. The others are left to the leader's mover.
func (q *queue) postpone() {
	for _, o := range q.due {
		p := q.pieces[o]
		p.due = false
		q.pieces[o] = p
		if time.Since(p.written) >= postponedMax {
			delete(q.pieces, o)
		}
	}
	q.due = nil
}

// take removes the next batch. A later write to one of its pieces enters that piece again.
func (q *queue) take(pieces int) []slot.Owner {
	n := min(len(q.due), pieces)
	batch := q.due[:n:n]
	q.due = q.due[n:]
	for _, o := range batch {
		q.moving[o] = q.pieces[o].blocks()
		delete(q.pieces, o)
	}
	return batch
}

// finish notes the end of a batch, whether or not it has moved.
func (q *queue) finish(batch []slot.Owner) {
	for _, o := range batch {
		delete(q.moving, o)
	}
}

func (q *queue) reset() {
	*q = queue{pieces: map[slot.Owner]tracked{}, moving: map[slot.Owner]uint64{}}
}
