package contents

import (
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/pool/filemap"
	"dfs/pool/slot"
)

// Restore gives some pieces the blocks and the pointers that they have in a snapshot. The file gets at least the given
// size. Its inline data is dropped, so the pieces of the first call must include piece 0 if the snapshot has that.
func (e Edit) Restore(pieces []restoring.Piece, size uint64) error {
	e.revives = true
	e.in.Inline, e.in.Flags = nil, e.in.Flags&^layout.FlagInline
	e.in.Size = max(e.in.Size, size)
	for _, p := range pieces {
		if err := e.restorePiece(p); err != nil {
			return err
		}
	}
	return nil
}

func (e Edit) restorePiece(p restoring.Piece) error {
	first, end := p.Number*slot.PieceBlocks, (p.Number+1)*slot.PieceBlocks
	had, err := e.f.present(e.ctx, first, end)
	if err != nil {
		return err
	}
	if had > 0 {
		for from, to := range runsOf(p.Number, ^p.Stored) {
			e.c.trims = append(e.c.trims, e.f.span(from, to))
		}
	}
	data := p.Data
	for from, to := range runsOf(p.Number, p.Stored) {
		bytes := (to - from) * blockSize
		e.c.runs = append(e.c.runs, run{layout.DataAddr(e.f.ino, from), data[:bytes]})
		data = data[bytes:]
	}
	present := p.Stored | p.Pointer.Present()
	e.c.marks = append(e.c.marks, mark{f: e.f, first: first, end: end})
	for from, to := range runsOf(p.Number, present) {
		e.c.marks = append(e.c.marks, mark{f: e.f, first: from, end: to, present: true})
	}
	e.in.Blocks += uint64(present.Count()) - had
	return e.repoint(p.Number, func(filemap.Pointer) filemap.Pointer { return p.Pointer })
}
