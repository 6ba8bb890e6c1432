package filemap

import (
	"iter"

	"dfs/pool/slot"
	"dfs/wal"
)

// PageAddr is the place of a map page in the store. Its vdisk is the file's inode number.
type PageAddr struct{ wal.Addr }

// PageOf returns the page that has a piece's pointer.
func PageOf(o slot.Owner) PageAddr { return PageAddr{wal.Addr{VDisk: o.Ino, Block: Block(o.Piece)}} }

// PageAt returns the page in a block of a file's vdisk. IsPage must hold for the block.
func PageAt(ino, block uint64) PageAddr { return PageAddr{wal.Addr{VDisk: ino, Block: block}} }

// Number returns the page's position in its map, from 0.
func (a PageAddr) Number() uint64 { return a.Block - Base }

// Owner returns the piece of pointer i.
func (a PageAddr) Owner(i int) slot.Owner {
	return slot.Owner{Ino: a.VDisk, Piece: a.Number()*PerPage + uint64(i)}
}

// Span returns the page's own block.
func (a PageAddr) Span() wal.Span { return wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1} }

// Covered returns the blocks of the file that the page's pointers describe.
func (a PageAddr) Covered() wal.Span {
	return wal.Span{VDisk: a.VDisk, Block: a.Number() * PageBlocks, Count: PageBlocks}
}

// Pages yields, in order, the map pages in a span of a file's vdisk whose bits are set. The bitmap has a bit for each
// block of the span, LSB first.
func Pages(span wal.Span, bitmap []byte) iter.Seq[PageAddr] {
	return func(yield func(PageAddr) bool) {
		for i := range span.Count {
			block := span.Block + i
			selected := IsPage(block) && bitmap[i/8]>>(i%8)&1 != 0
			if selected && !yield(PageAt(span.VDisk, block)) {
				return
			}
		}
	}
}

// Entry is a piece with its pointer.
type Entry struct {
	Owner slot.Owner
	Pointer
}

// Entries yields, in order, the used pointers of the page at a. A pointer that Get refuses comes with Get's error, and
// with only the Owner set. The walk goes on after it.
func (a PageAddr) Entries(page []byte) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for i := range PerPage {
			owner := a.Owner(i)
			p, err := Get(page, owner)
			unused := err == nil && p.Present() == 0
			if !unused && !yield(Entry{owner, p}, err) {
				return
			}
		}
	}
}
