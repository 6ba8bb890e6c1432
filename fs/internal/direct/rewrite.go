package direct

import (
	"slices"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
	"dfs/wal"
)

// Rewrite makes the waiting writes to a piece adopt a slot, and reports whether there were any that could. The queue
// then ends in the state that contents.Edit.Adopt gives, and the caller updates its caches instead of committing.
//
// Every copy has synced the slot, which holds the piece's current blocks. The caller holds the file's exclusive lock,
// and keeps the grant from ending. newPage says that the piece's map page is absent now.
//
// A block enters the pointer's mask with the last write that changes the block. Earlier versions stay in their records.
func (q *Queue) Rewrite(s slot.Info, newPage bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := rewrite{Info: s, page: filemap.Block(s.Piece)}
	from := r.plan(q.entries, newPage)
	for _, e := range q.entries[from:] {
		if f := e.file(s.Ino); f != nil {
			r.apply(e, f)
		}
	}
	return from < len(q.entries)
}

// rewrite follows the states of one file through the queue.
type rewrite struct {
	slot.Info
	page  uint64
	masks []slot.Mask // the pointer's mask after each of the remaining writes, the last write first

	absent bool      // the page would be absent without the slot
	mask   slot.Mask // the blocks that the slot serves
	gained uint64    // how many of them the store would hold without the slot
}

// plan returns the position of the earliest write that can adopt the slot, or len(entries).
func (r *rewrite) plan(entries []*entry, absent bool) (from int) {
	from = len(entries)
	final := r.Mask // the blocks that no later write changes
	for i, e := range slices.Backward(entries) {
		f := e.file(r.Ino)
		if f == nil {
			continue
		}
		frees := slices.Contains(f.Freed, r.page)
		if f.Whole || (f.Old.Flags|f.New.Flags)&(layout.FlagKeep|layout.FlagTruncating) != 0 || frees && !e.writes(f) {
			break
		}
		if absent = absent && !frees || slices.Contains(f.Created, r.page); !f.Has(r.Piece) {
			continue
		}
		if !e.writes(f) || e.pooled || final == 0 || e.pointerAfter().Mask&^final != 0 { // a pointer names one slot
			break
		}
		from, r.absent, r.masks = i, absent, append(r.masks, final)
		final &^= f.Changed
	}
	return from
}

// apply changes one operation, whose states before and after then both account for the slot.
func (r *rewrite) apply(e *entry, f *File) {
	before, creates := contents.StoreDelta(&f.Old, &f.New), r.mask == 0 && r.absent
	replaces := stored(&f.New)-stored(&f.Old) != uint64(f.Changed.Count())
	r.amend(&f.Old)
	if i := slices.Index(f.Created, r.page); i >= 0 {
		r.absent, f.Created = false, slices.Delete(f.Created, i, i+1)
	}
	if slices.Contains(f.Freed, r.page) {
		r.absent, f.Freed = true, nil
		e.Trims = slices.DeleteFunc(e.Trims, func(s wal.Span) bool { return s.VDisk == r.Ino && s.Block == r.page })
		e.setPointer(filemap.Pointer{})
	}
	if creates {
		f.Created = append(f.Created, r.page)
	}
	if f.Has(r.Piece) {
		r.redirect(e, f.Changed, replaces)
	}
	r.amend(&f.New)
	e.AllocDelta += contents.StoreDelta(&f.Old, &f.New) - before
	f.amended = true
}

func stored(in *layout.Inode) uint64 { return contents.DataBlocks(in) - in.Pooled }

func (r *rewrite) amend(in *layout.Inode) {
	if in.Pooled += r.gained; r.mask != 0 && r.absent {
		in.MapPages, in.Blocks, in.Flags = in.MapPages+1, in.Blocks+1, in.Flags|layout.FlagMapped
	}
}

// redirect makes a write point to the slot. replaces says that the store held some of the changed blocks before.
func (r *rewrite) redirect(e *entry, changed slot.Mask, replaces bool) {
	old, last := e.pointerAfter(), len(r.masks)-1
	next := filemap.Pointer{Ref: r.Ref, Stored: r.Mask.Count(), Mask: r.masks[last], Zeros: old.Zeros}
	if r.mask == 0 {
		var events table.Events
		old.Replace(next, &events)
		e.Sections.Append(wal.SectionPool, events)
	}
	leaving := next.Mask &^ r.mask &^ old.Mask
	e.Ranges = slices.DeleteFunc(e.Ranges, func(g wal.Range) bool {
		return g.VDisk == r.Ino && g.Block/slot.PieceBlocks == r.Piece && leaving.Has(int(g.Block%slot.PieceBlocks))
	})
	if !replaces {
		leaving &^= changed
	}
	for _, block := range leaving.All() {
		e.Trim(wal.Span{VDisk: r.Ino, Block: r.Piece*slot.PieceBlocks + uint64(block), Count: 1})
	}
	e.setPointer(next)
	e.pooled, r.mask, r.masks, r.gained = true, next.Mask, r.masks[:last], uint64((next.Mask &^ old.Mask).Count())
}
