package mover

import (
	"slices"
	"time"

	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
)

const (
	// trackedMax bounds the pieces that a session remembers: 8 GiB of files.
	trackedMax = 1 << 15
	// tailRest is how long the last piece of a new file must rest before it moves.
	tailRest = 2 * time.Second
	// forgetAfter is when a piece that has not moved is left to the leader.
	forgetAfter = time.Minute
	// bulkBytes is the size from which an overwrite counts as part of a stream.
	bulkBytes = 128 << 10
)

// Write describes a write of the bytes [Off, End) to a file that may move.
type Write struct {
	Ino, Off, End uint64
	Appends       bool // it ends at the end of the file
	Fresh         bool // it extends the file, or fills blocks that were never written
}

// Streams reports whether the write may be part of a stream.
func (w Write) Streams() bool { return w.Fresh || w.End-w.Off >= bulkBytes }

// queue decides when the pieces that a session has written are due. Small overwrites never make a piece due.
type queue struct {
	pieces map[slot.Owner]progress
	due    []slot.Owner // oldest first
}

type progress struct {
	written    time.Time
	streamed   slot.Mask // the blocks that a stream has completed
	edge, tail bool      // a stream has written the piece's first or last byte, and the file's last
	due        bool
}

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
		if p.written = now; stream {
			from, to := max(w.Off, base)-base, min(w.End-base, slot.PieceBytes)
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

// age schedules the tails that have rested, or all pieces if the store is short of room. It forgets old pieces.
func (q *queue) age(now time.Time, all bool) {
	before := len(q.due)
	for o, p := range q.pieces {
		switch rest := now.Sub(p.written); {
		case p.due:
		case all || p.edge && p.tail && rest >= tailRest:
			q.schedule(o)
		case rest >= forgetAfter:
			delete(q.pieces, o)
		}
	}
	slices.SortFunc(q.due[before:], slot.Owner.Compare)
}

// take removes the next batch. A later write to one of its pieces enters that piece again.
func (q *queue) take() []slot.Owner {
	n := min(len(q.due), batchPieces)
	batch := q.due[:n:n]
	q.due = q.due[n:]
	for _, o := range batch {
		delete(q.pieces, o)
	}
	return batch
}

func (q *queue) reset() { *q = queue{pieces: map[slot.Owner]progress{}} }
