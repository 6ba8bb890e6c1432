package contents

import (
	"dfs/fs/layout"
)

// WindowBlocks is how many blocks (256 MiB) one operation frees or allocates at most.
const WindowBlocks = 65536

// stepPages is how many map pages one operation empties at most. A sparse file may have a page for each block.
const stepPages = 16

// oneStep reports whether one operation can free so many blocks of a file, wherever they are.
func oneStep(in *layout.Inode, blocks uint64) bool {
	return blocks <= WindowBlocks && min(blocks, in.MapPages) <= stepPages
}

// Truncate sets the size. If more than a window must be freed, it sets FlagTruncating instead and reports inSteps.
// The caller then continues with TrimWindow.
func (e Edit) Truncate(size uint64) (inSteps bool, err error) {
	in, grows, keep := e.in, size > e.in.Size, BlocksFor(size)
	if inline(in) && size <= uint64(in.InlineRoom()) {
		e.resizeInline(size)
		return false, nil
	}
	if _, err := e.spill(); err != nil {
		return false, err
	}
	in.Size = size
	if grows || DataBlocks(in) == 0 {
		if size == 0 {
			in.Flags |= layout.FlagInline
		}
		return false, nil
	}
	if err := e.zeroPart(size, keep*blockSize); err != nil {
		return false, err
	}
	below, err := e.f.countPresent(e.ctx, 0, keep)
	if err != nil {
		return false, err
	}
	if above := DataBlocks(in) - below; oneStep(in, above) && !e.emptiesDamagedMap() {
		return false, e.trimFrom(keep, above)
	}
	e.f.moves.invalidate(keep, layout.DataBlocksMax)
	in.Flags, in.TrimFrom = in.Flags|layout.FlagTruncating, keep
	return true, nil
}

// trimFrom frees the `above` present data blocks from block keep on, which ends a truncation in steps.
func (e Edit) trimFrom(keep, above uint64) error {
	if keep%presenceChunkBlocks != 0 {
		// The chunk that is cut must be known: the store cannot be asked about it until this record is applied.
		if _, err := e.f.presenceOf(e.ctx, keep/presenceChunkBlocks); err != nil {
			return err
		}
	}
	if above > 0 {
		e.c.trims = append(e.c.trims, e.f.span(keep, layout.DataBlocksMax))
		e.in.Blocks -= above
		if err := e.unmap(keep, layout.DataBlocksMax); err != nil {
			return err
		}
	}
	e.c.marks = append(e.c.marks, mark{f: e.f, first: keep, toEnd: true})
	if e.in.Size == 0 {
		e.in.Flags |= layout.FlagInline
	}
	e.in.Flags, e.in.TrimFrom = e.in.Flags&^layout.FlagTruncating, 0
	return nil
}

// Cursor is the progress of a truncation in steps. The zero Cursor starts at Inode.TrimFrom. A Cursor is invalid after
// a failed step, and after any other change of the file.
type Cursor struct {
	started bool
	pos     uint64 // the next block to free
	below   uint64 // how many blocks of data are kept
}

// TrimWindow frees the next window of a file with FlagTruncating, and reports whether there is a change to commit.
// The last step clears the flag. If the inode is being freed, the last blocks are left to Free instead.
func (e Edit) TrimWindow(at *Cursor) (changed, done bool, err error) {
	const strideBlocks = 1 << 20 // a hole of this size is skipped as a whole
	f, in := e.f, e.in
	if !at.started {
		at.started, at.pos = true, in.TrimFrom
		if at.below, err = f.countPresent(e.ctx, 0, in.TrimFrom); err != nil {
			return false, false, err
		}
	}
	pos := at.pos
	if above := DataBlocks(in) - at.below; oneStep(in, above) || pos >= layout.DataBlocksMax {
		if in.Freeing() {
			return false, true, nil
		}
		return true, true, e.trimFrom(in.TrimFrom, above)
	}
	if pos%strideBlocks == 0 {
		if there, err := f.countPresent(e.ctx, pos, pos+strideBlocks); err != nil || there == 0 {
			if err == nil {
				at.pos, err = f.SkipHoles(e.ctx, pos+strideBlocks, layout.DataBlocksMax)
			}
			return false, false, err
		}
	}
	at.pos = min((pos/WindowBlocks+1)*WindowBlocks, layout.DataBlocksMax)
	there, err := f.present(e.ctx, pos, at.pos)
	if err != nil || there == 0 {
		return false, false, err
	}
	if err := e.trim(pos, at.pos, there); err != nil {
		return false, false, err
	}
	if !in.Freeing() { // TrimFrom is what marks such an inode
		in.TrimFrom = at.pos
	}
	return true, false, nil
}

// FreesAtOnce reports whether Free can do without TrimWindow.
func FreesAtOnce(in *layout.Inode) bool { return oneStep(in, in.Blocks) }

// Free frees all blocks of an inode of any type. It leaves the slots behind a damaged pointer to fsck.
func (e Edit) Free() error {
	if e.in.Blocks > 0 {
		e.c.trims = append(e.c.trims, e.f.span(0, layout.XattrEnd))
	}
	e.freeing = true
	if err := e.unmap(0, layout.DataBlocksMax); err != nil {
		return err
	}
	for i := range e.c.blocks {
		// A page that keeps a damaged pointer would otherwise be written again behind the trim.
		if b := &e.c.blocks[i]; b.addr.VDisk == e.f.ino && b.repointed.End != 0 {
			b.data, b.freed = zeroBlock[:], true
		}
	}
	e.in.Blocks, e.in.Pooled = 0, 0
	return nil
}
