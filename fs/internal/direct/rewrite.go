package direct

import (
	"slices"

	"dfs/fs/fsimage"
	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/wal"
)

// Rewrite makes the waiting writes to a piece adopt a slot, and reports whether there were any that could. The queue
// then ends in the state that contents.Edit.Adopt gives, and the caller updates its caches instead of committing.
//
// Every copy has synced the slot, which holds the piece's current blocks. The caller holds the file's exclusive lock,
// and keeps the grant from ending. pageAbsent says that the file has no map page for the piece now.
//
// The package comment has an example. Rewrite makes two passes over the file's operations:
//
//  1. Backwards, to find the earliest write that can adopt the slot, and the mask after each write from there on.
//  2. Forwards from that write, to change each operation: the writes to the piece point to the slot, and all operations
//     count the slot's blocks and its map page in their inodes.
func (q *Queue) Rewrite(s slot.Info, pageAbsent bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := planRewrite(q.entries, s, pageAbsent)
	if len(p.masks) == 0 {
		return false
	}
	r := rewriter{slot: s, page: filemap.Block(s.Piece), masks: p.masks, pageAbsent: p.pageAbsent}
	for _, e := range q.entries[p.first:] {
		if f := e.file(s.Ino); f != nil {
			r.rewrite(e, f)
		}
	}
	return true
}

// plan is the result of the first pass.
type plan struct {
	first      int         // the position of the write that adopts the slot
	pageAbsent bool        // the map page is absent before that write
	masks      []slot.Mask // the pointer's mask after each write to the piece from first on; empty if none can adopt
}

// planRewrite is the first pass. pageAbsent is the page's state after the last entry.
func planRewrite(entries []*entry, s slot.Info, pageAbsent bool) plan {
	var p plan
	page := filemap.Block(s.Piece)
	final := s.Mask // the slot's blocks that no operation after e changes
	for i, e := range slices.Backward(entries) {
		f := e.file(s.Ino)
		if f == nil {
			continue
		}
		if !mayFollowAdoption(e, f, page) {
			break
		}
		// Step back to the state before e.
		if slices.Contains(f.Created, page) {
			pageAbsent = true
		} else if slices.Contains(f.Freed, page) {
			pageAbsent = false
		}
		if !f.Has(s.Piece) {
			continue
		}
		if !mayPointToSlot(e, f, final) {
			break
		}
		p.first = i
		p.pageAbsent = pageAbsent
		p.masks = append(p.masks, final)
		final &^= f.Changed
	}
	slices.Reverse(p.masks)
	return p
}

// mayFollowAdoption reports whether an operation can be changed so that the file has one more pointer in page.
func mayFollowAdoption(e *entry, f *File, page uint64) bool {
	const unmovable = layout.FlagKeep | layout.FlagTruncating
	switch {
	case f.Whole: // there is no inode to amend on one side of the operation
		return false
	case f.Old.Flags&unmovable != 0, f.New.Flags&unmovable != 0:
		return false
	case slices.Contains(f.Freed, page): // the page would have to stay, and only a stream has reserved space for that
		return e.streamsTo(f)
	}
	return true
}

// mayPointToSlot reports whether an operation that changes the piece can leave a pointer to the new slot. final has the
// blocks that the slot holds as they are after the operation.
func mayPointToSlot(e *entry, f *File, final slot.Mask) bool {
	switch {
	case !e.streamsTo(f):
		return false
	case e.pooled: // it points to an earlier slot, and has lost its data
		return false
	case final == 0: // the slot has nothing of that time
		return false
	}
	// A pointer names one slot. So the new slot must have every block that the piece still reads from an older one.
	onlyInOldSlot := e.pointerAfter().Mask &^ final
	return onlyInOldSlot == 0
}

// rewriter is the second pass. Its last three fields describe the file between two operations.
type rewriter struct {
	slot  slot.Info
	page  uint64      // the block that has the piece's pointer
	masks []slot.Mask // for the writes that are still to come

	mask       slot.Mask // the blocks that are read from the slot; 0 before the adoption
	fromStore  uint64    // how many of them the store would hold without the slot
	pageAbsent bool      // the page would be absent without the slot
}

// rewrite changes one operation on the file, so that its states before and after both account for the slot.
func (r *rewriter) rewrite(e *entry, f *File) {
	oldDelta := contents.StoreDelta(&f.Old, &f.New)
	allNew := fsimage.StoredBlocks(&f.New)-fsimage.StoredBlocks(&f.Old) == uint64(f.Changed.Count())

	r.amend(&f.Old)
	r.followPage(e, f)
	if f.Has(r.slot.Piece) {
		r.pointToSlot(e, f.Changed, allNew)
	}
	r.amend(&f.New)

	e.AllocDelta += contents.StoreDelta(&f.Old, &f.New) - oldDelta
	f.amended = true
}

// amend adds the slot to the counts of an inode that lacks it.
func (r *rewriter) amend(in *layout.Inode) {
	in.Pooled += r.fromStore
	if onlyPointerInPage := r.mask != 0 && r.pageAbsent; onlyPointerInPage {
		in.MapPages++
		in.Blocks++
		in.Flags |= layout.FlagMapped
	}
}

// followPage handles an operation's effect on the map page, which exists from the adoption on. It keeps f.Created and
// f.Freed true, for the Rewrite of another piece in that page.
func (r *rewriter) followPage(e *entry, f *File) {
	adoptionCreatesPage := r.mask == 0 && r.pageAbsent
	if i := slices.Index(f.Created, r.page); i >= 0 {
		r.pageAbsent = false
		f.Created = slices.Delete(f.Created, i, i+1)
	}
	if slices.Contains(f.Freed, r.page) {
		r.pageAbsent = true
		f.Freed = nil // a write to one piece frees no other page
		e.keepPage(layout.DataAddr(r.slot.Ino, r.page))
	}
	if adoptionCreatesPage {
		f.Created = append(f.Created, r.page)
	}
}

// pointToSlot gives a write to the piece its new pointer, and takes the blocks that enter the mask out of the store.
// allNew says that the store held none of the changed blocks before the write.
func (r *rewriter) pointToSlot(e *entry, changed slot.Mask, allNew bool) {
	old := e.pointerAfter()
	next := filemap.Pointer{Ref: r.slot.Ref, Stored: r.slot.Mask.Count(), Mask: r.masks[0], Zeros: old.Zeros}
	r.masks = r.masks[1:]
	if adopts := r.mask == 0; adopts {
		var events table.Events
		old.Replace(next, &events)
		e.Sections.Append(wal.SectionPool, events)
	}

	fromStore := next.Mask &^ old.Mask
	leaving := fromStore &^ r.mask // the others have left the store with an earlier write
	e.dropData(r.slot.Owner, leaving)
	if allNew {
		leaving &^= changed // they never reach the store, so they need no trim
	}
	e.trimBlocks(r.slot.Owner, leaving)
	e.setPointer(next)
	e.pooled = true

	r.mask = next.Mask
	r.fromStore = uint64(fromStore.Count())
}
