package source

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"math/bits"
	"slices"

	"dfs/fs/layout"
	"dfs/pool/slot"
)

// Without a store, only the slots say which file they belong to. They do not say whether they are current.

// slotRun is consecutive slots with consecutive pieces of a file, and equal masks. Runs keep the inventory of a large
// pool small.
type slotRun struct {
	slot.Info // of the first
	count     int
}

func (r slotRun) at(i int) slot.Info {
	r.Slot += i
	r.Piece += uint64(i)
	return r.Info
}

// PooledFile is the slots of one inode.
type PooledFile struct {
	Ino uint64
	// Size is where the last block ends.
	Size uint64
	// HasVersions says that some piece has several slots.
	HasVersions bool

	slots []slot.Info // by piece, the newest first
}

// Inventory lists the files that have slots on the disks, by inode number.
func (p *Pool) Inventory(ctx context.Context) (iter.Seq[*PooledFile], error) {
	var runs []slotRun
	for _, segment := range slices.Sorted(maps.Keys(p.copies)) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		for _, held := range p.slotsIn(segment) {
			if last := len(runs) - 1; last >= 0 && runs[last].at(runs[last].count) == held {
				runs[last].count++
			} else {
				runs = append(runs, slotRun{held, 1})
			}
		}
	}
	slices.SortFunc(runs, func(a, b slotRun) int { return cmp.Compare(a.Ino, b.Ino) })
	return func(yield func(*PooledFile) bool) {
		for from, to := 0, 0; from < len(runs); from = to {
			for to < len(runs) && runs[to].Ino == runs[from].Ino {
				to++
			}
			if !yield(newPooledFile(runs[from:to])) {
				return
			}
		}
	}, nil
}

// slotsIn lists the slots that any copy of a segment holds, in order.
func (p *Pool) slotsIn(segment slot.SegmentID) (list []slot.Info) {
	for _, c := range p.copies[segment] {
		list = append(list, p.summaryOf(c.OfflineCopy)...)
	}
	list = slices.DeleteFunc(list, func(held slot.Info) bool {
		return held.Mask == 0 || held.Piece >= layout.DataBlocksMax/slot.PieceBlocks
	})
	slices.SortStableFunc(list, func(a, b slot.Info) int { return cmp.Compare(a.Slot, b.Slot) })
	return slices.Compact(list)
}

// newPooledFile takes a higher segment or slot for the newer one. That is a guess: several segments are open at a time.
func newPooledFile(runs []slotRun) *PooledFile {
	f := &PooledFile{Ino: runs[0].Ino}
	for _, r := range runs {
		for i := range r.count {
			f.slots = append(f.slots, r.at(i))
		}
	}
	slices.SortFunc(f.slots, func(a, b slot.Info) int {
		return cmp.Or(cmp.Compare(a.Piece, b.Piece), cmp.Compare(b.Segment, a.Segment), cmp.Compare(b.Slot, a.Slot))
	})
	for i, s := range f.slots {
		if i > 0 && s.Piece == f.slots[i-1].Piece {
			f.HasVersions = true
			continue
		}
		f.Size = s.Piece*slot.PieceBytes + uint64(bits.Len64(uint64(s.Mask)))*slot.BlockSize
	}
	return f
}

// FirstBlock returns the beginning of the file, or nil if that is lost.
func (f *PooledFile) FirstBlock(pool Slots) []byte {
	buffer := pieceBuffers.Get().(*[slot.PieceBytes]byte)
	defer pieceBuffers.Put(buffer)
	for _, first := range f.slots {
		if first.Piece > 0 {
			break
		}
		first.Mask &= 1
		if pool(first, buffer) != 0 {
			return slices.Clone(buffer[:slot.BlockSize])
		}
	}
	return nil
}

// Pieces yields each piece that has a slot, in order. It takes the newest version that is whole, or else the newest.
func (f *PooledFile) Pieces(pool Slots) iter.Seq[Piece] {
	return func(yield func(Piece) bool) {
		buffer := pieceBuffers.Get().(*[slot.PieceBytes]byte)
		defer pieceBuffers.Put(buffer)
		for from, to := 0, 0; from < len(f.slots); from = to {
			for to < len(f.slots) && f.slots[to].Piece == f.slots[from].Piece {
				to++
			}
			if !yield(readVersion(pool, f.slots[from:to], buffer)) {
				return
			}
		}
	}
}

func readVersion(pool Slots, versions []slot.Info, buffer *[slot.PieceBytes]byte) Piece {
	p := Piece{Number: versions[0].Piece, Bytes: buffer}
	for _, v := range versions {
		if p.Good = pool(v, buffer); p.Good == v.Mask {
			return p
		}
	}
	if len(versions) > 1 {
		p.Good = pool(versions[0], buffer)
	}
	p.Lost, p.Cause = versions[0].Mask&^p.Good, causePool
	return p
}
