package contents

import (
	"slices"

	"dfs/fs/layout"
	"dfs/pool/slot"
)

// Effect summarises what an operation does to the contents of one file.
type Effect struct {
	Pieces                   // no other piece changes its bytes or its pointer
	Changed        slot.Mask // the blocks that change, if there is one piece
	Created, Freed []uint64  // map pages
}

// Pieces is the run [First, End).
type Pieces struct{ First, End uint64 }

// Has reports whether a piece is in the run.
func (e *Pieces) Has(piece uint64) bool { return e.First <= piece && piece < e.End }

func (e *Pieces) include(first, end uint64) {
	if e.End == 0 {
		e.First = first
	}
	e.First, e.End = min(e.First, first), max(e.End, end)
}

// Effect returns the effect of the changes on f.
func (c *Changes) Effect(f *File) (e Effect) {
	for _, m := range c.marks {
		if m.toEnd {
			m.end = layout.DataBlocksMax
		}
		if m.f == f {
			piece := m.first / slot.PieceBlocks
			e.include(piece, (m.end+slot.PieceBlocks-1)/slot.PieceBlocks)
			e.Changed |= slot.Run(int(m.first%slot.PieceBlocks), int(min(m.end-piece*slot.PieceBlocks, slot.PieceBlocks)))
		}
	}
	for _, b := range c.blocks {
		if b.addr.VDisk != f.ino || b.repointed.End == 0 {
			continue
		}
		e.include(b.repointed.First, b.repointed.End)
		if b.freed {
			e.Freed = append(e.Freed, b.addr.Block)
		} else if b.absent || emptyPage(b.old) {
			e.Created = append(e.Created, b.addr.Block)
		}
	}
	return e
}

// FreesPage reports whether the operation frees a map page.
func (c *Changes) FreesPage() bool {
	return slices.ContainsFunc(c.blocks, func(b overlayBlock) bool { return b.freed && b.repointed.End != 0 })
}
