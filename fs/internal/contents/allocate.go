package contents

import (
	"golang.org/x/sys/unix"
)

// Allocate is fallocate(2) for the bytes [off, end), at most WindowBlocks. If it is not done, it has only moved inline
// data to block 0, and the caller repeats it in a new operation: in one record, zeros take effect before ranges.
// With pooled, the new blocks count against the pool.
func (e Edit) Allocate(off, end uint64, mode uint32, pooled bool) (done bool, err error) {
	e.poolZeros = pooled
	punch, zero := mode&unix.FALLOC_FL_PUNCH_HOLE != 0, mode&unix.FALLOC_FL_ZERO_RANGE != 0
	size := e.in.Size
	if mode&unix.FALLOC_FL_KEEP_SIZE == 0 {
		size = max(size, end)
	}
	switch {
	case inline(e.in) && !punch && end > min(size, uint64(e.in.InlineRoom())):
		_, err := e.spill()
		return false, err
	case inline(e.in):
		if data := e.resizeInline(size); punch || zero {
			clear(data[min(off, size):min(end, size)])
		}
	case punch || zero:
		err = e.erase(off, end, punch)
	default:
		err = e.fillHoles(off/blockSize, BlocksFor(end))
	}
	e.in.Size = size
	return true, err
}

// erase zeroes the bytes [off, end). With punch it frees the whole blocks, and otherwise it allocates all blocks.
func (e Edit) erase(off, end uint64, punch bool) error {
	first := BlocksFor(off)
	last := max(first, end/blockSize)
	if err := e.zeroPart(off, min(end, first*blockSize)); err != nil {
		return err
	}
	if err := e.zeroPart(last*blockSize, end); err != nil {
		return err
	}
	there, err := e.f.present(e.ctx, first, last)
	if err != nil {
		return err
	}
	if punch {
		return e.trim(first, last, there)
	}
	if err := e.zero(first, last, there); err != nil {
		return err
	}
	if err := e.fillHoles(off/blockSize, first); err != nil {
		return err
	}
	return e.fillHoles(last, BlocksFor(end))
}

// zeroPart zeroes the bytes [off, end) of one block, if the block is present.
func (e Edit) zeroPart(off, end uint64) error {
	if off >= end {
		return nil
	}
	if there, err := e.f.present(e.ctx, off/blockSize, BlocksFor(end)); err != nil || there == 0 {
		return err
	}
	if err := e.patch(zeroBlock[:end-off], off); err != nil {
		return err
	}
	e.c.marks = append(e.c.marks, mark{f: e.f, first: off / blockSize, end: BlocksFor(end), present: true})
	return e.unmap(off/blockSize, BlocksFor(end))
}

// fillHoles makes the absent blocks of [first, end) present.
func (e Edit) fillHoles(first, end uint64) error {
	for first < end {
		hole, err := e.f.find(e.ctx, first, end, false)
		if err != nil {
			return err
		}
		if first, err = e.f.find(e.ctx, hole, end, true); err != nil {
			return err
		}
		if err := e.zero(hole, first, 0); err != nil {
			return err
		}
	}
	return nil
}

// zero allocates the blocks [first, end) and fills them with zeros. present is how many of them exist.
func (e Edit) zero(first, end, present uint64) error {
	if first >= end {
		return nil
	}
	e.in.Blocks += end - first - present
	e.c.marks = append(e.c.marks, mark{f: e.f, first: first, end: end, present: true, zeros: !e.poolZeros})
	if !e.poolZeros {
		e.c.zeros = append(e.c.zeros, e.f.span(first, end))
		return e.unmap(first, end)
	}
	if present > 0 {
		e.c.trims = append(e.c.trims, e.f.span(first, end))
	}
	return e.mapZeros(first, end)
}

// trim frees the blocks [first, end). present is how many of them exist.
func (e Edit) trim(first, end, present uint64) error {
	if present == 0 {
		return nil
	}
	e.in.Blocks -= present
	e.c.trims = append(e.c.trims, e.f.span(first, end))
	e.c.marks = append(e.c.marks, mark{f: e.f, first: first, end: end})
	return e.unmap(first, end)
}
