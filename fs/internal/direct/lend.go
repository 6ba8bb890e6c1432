package direct

import (
	"slices"

	"dfs/fs/layout"
	"dfs/pool/slot"
)

// Lend returns the current bytes of a piece if one waiting write has them all, and otherwise nil. That saves the mover
// a copy. The caller holds the file's lock during the call. The bytes are read-only, and stay valid until the caller
// calls giveBack, even if the write leaves the queue.
func (q *Queue) Lend(piece slot.Owner) (data *[slot.PieceBytes]byte, giveBack func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range slices.Backward(q.entries) {
		f := e.file(piece.Ino)
		if f == nil || !f.Whole && !f.Has(piece.Piece) {
			continue
		}
		if !e.streamsTo(f) || !e.beginsWith(piece) {
			break
		}
		e.buffer.users.Add(1)
		return (*[slot.PieceBytes]byte)(e.Ranges[0].Data[:slot.PieceBytes]), e.buffer.release
	}
	return nil, nil
}

// beginsWith reports whether the record's first ranges are all blocks of the piece. They are then adjacent in the buffer.
func (e *entry) beginsWith(piece slot.Owner) bool {
	if len(e.Ranges) < slot.PieceBlocks {
		return false
	}
	for i, r := range e.Ranges[:slot.PieceBlocks] {
		if r.Addr != layout.DataAddr(piece.Ino, piece.Piece*slot.PieceBlocks+uint64(i)) || len(r.Data) != slot.BlockSize {
			return false
		}
	}
	return true
}
