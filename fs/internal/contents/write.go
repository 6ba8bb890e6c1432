package contents

import (
	"bytes"
	"context"

	"dfs/fs/layout"
	"dfs/pool/slot"
)

// Edit makes one change to a regular file. An operation has at most one such change for each file.
type Edit struct {
	ctx context.Context
	c   *Changes
	f   *File
	in  *layout.Inode

	poolZeros bool // allocated zeros go into the map
	freeing   bool // the whole file goes
	revives   bool // new pointers are those of a snapshot
}

// Edit opens f for a change. in is the operation's copy of the inode.
func (c *Changes) Edit(ctx context.Context, f *File, in *layout.Inode) Edit {
	return Edit{ctx: ctx, c: c, f: f, in: in}
}

func (e Edit) vdisk() *vdisk { return &vdisk{e.ctx, e.c, e.f, false} }

// Write writes at least one byte. data must not change before Changes.Reset. With sparse, zeros leave a hole as it is.
func (e Edit) Write(data []byte, off uint64, sparse bool) error {
	in, end := e.in, off+uint64(len(data))
	if inline(in) && end <= uint64(in.InlineRoom()) {
		copy(e.resizeInline(max(in.Size, end))[off:], data)
		return nil
	}
	first, last := off/blockSize, BlocksFor(end)
	spilled, err := e.spill()
	if err != nil {
		return err
	}
	in.Size = max(in.Size, end)
	have, err := e.f.present(e.ctx, first, last)
	if err != nil {
		return err
	}
	if spilled && first == 0 {
		have++
	}
	if sparse && have == 0 && onlyZeros(data) {
		return nil
	}
	in.Blocks += last - first - have
	for len(data) > 0 {
		b, step := off/blockSize, min(len(data), blockSize-int(off%blockSize))
		if step == blockSize && (b > 0 || !spilled) {
			step = len(data) / blockSize * blockSize
			e.c.runs = append(e.c.runs, run{layout.DataAddr(e.f.ino, b), data[:step]})
		} else if err := e.patch(data[:step], off); err != nil {
			return err
		}
		data, off = data[step:], off+uint64(step)
	}
	e.c.marks = append(e.c.marks, mark{f: e.f, first: first, end: last, present: true})
	return e.unmap(first, last)
}

func onlyZeros(data []byte) bool { return data[0] == 0 && bytes.Equal(data[1:], data[:len(data)-1]) }

// resizeInline replaces the inline data, which the committed inode shares, by a copy of the given size.
func (e Edit) resizeInline(size uint64) []byte {
	fresh := make([]byte, size)
	copy(fresh, e.in.Inline)
	e.in.Inline, e.in.Size = fresh, size
	return fresh
}

// spill moves inline data into block 0, and reports whether there was any.
func (e Edit) spill() (bool, error) {
	if !inline(e.in) {
		return false, nil
	}
	v, had := e.vdisk(), len(e.in.Inline) > 0
	if err := e.in.SpillInline(v); err != nil || !had {
		return false, err
	}
	v.entry(0).absent = true
	e.c.Spilled(e.f)
	return true, nil
}

// Spilled notes that package layout has moved f's inline data out of the inode.
func (c *Changes) Spilled(f *File) { c.marks = append(c.marks, mark{f: f, end: 1, present: true}) }

// patch changes bytes of one block through the overlay; the block need not be present. The caller unmaps it.
func (e Edit) patch(data []byte, off uint64) error {
	v, block := e.vdisk(), off/blockSize
	if v.lookup(block) == nil {
		there, err := e.f.present(e.ctx, block, block+1)
		if err != nil {
			return err
		}
		if there == 0 {
			v.entry(block).absent = true
		} else if err := e.f.flushZeros(e.ctx); err != nil {
			return err
		}
	}
	old, err := v.Get(block)
	if err != nil {
		return err
	}
	fresh := e.c.Scratch()
	copy(fresh, old)
	copy(fresh[off%blockSize:], data)
	v.Put(block, fresh)
	p, err := e.f.Pointer(e.ctx, block/slot.PieceBlocks)
	if p.Present().Has(int(block % slot.PieceBlocks)) { // the store lacks the unchanged bytes too
		b := v.entry(block)
		b.old, b.absent = nil, true
	}
	return err
}
