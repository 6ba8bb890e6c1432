package direct

import (
	"slices"

	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// These methods edit the record of a waiting operation. They leave its AllocDelta to the caller.

// setPointer makes a write of a stream store p as its piece's pointer. Such a write changes no other pointer.
func (e *entry) setPointer(p filemap.Pointer) {
	owner := slot.Owner{Ino: e.Files[0].New.Ino, Piece: e.Files[0].First}
	var page [slot.BlockSize]byte
	filemap.Set(page[:], owner, p)
	off := owner.Piece % filemap.PerPage * filemap.PointerBytes
	encoded := slices.Clone(page[off : off+filemap.PointerBytes])
	addr := layout.DataAddr(owner.Ino, filemap.Block(owner.Piece))
	e.replaceRanges(addr, wal.Range{Addr: addr, Off: uint32(off), Data: encoded})
}

// keepPage makes a write of a stream clear its pointer instead of freeing the pointer's map page.
func (e *entry) keepPage(page wal.Addr) {
	e.Trims = slices.DeleteFunc(e.Trims, func(s wal.Span) bool { return s.VDisk == page.VDisk && s.Block == page.Block })
	e.setPointer(filemap.Pointer{})
}

// dropData removes the record's data for some blocks of a piece.
func (e *entry) dropData(o slot.Owner, blocks slot.Mask) {
	e.Ranges = slices.DeleteFunc(e.Ranges, func(r wal.Range) bool {
		inPiece := r.VDisk == o.Ino && r.Block/slot.PieceBlocks == o.Piece
		return inPiece && blocks.Has(int(r.Block%slot.PieceBlocks))
	})
}

// trimBlocks makes the record free some blocks of a piece in the store.
func (e *entry) trimBlocks(o slot.Owner, blocks slot.Mask) {
	for _, block := range blocks.All() {
		e.Trim(wal.Span{VDisk: o.Ino, Block: o.Piece*slot.PieceBlocks + uint64(block), Count: 1})
	}
}

// encodeInodes brings the record's changes of amended inodes up to date. It runs once, just before the commit, because
// the Rewrite of each piece amends all later operations on the file. It refuses an inode that cannot be decoded.
func (e *entry) encodeInodes() error {
	for i := range e.Files {
		f := &e.Files[i]
		if !f.amended {
			continue
		}
		before, after := f.Old.Encode(), f.New.Encode()
		for _, block := range [...][]byte{before, after} { // damage in Old can hide a change from the difference
			if _, err := layout.DecodeInode(f.New.Ino, block); err != nil {
				return err
			}
		}
		addr := layout.InodeAddr(f.New.Ino)
		e.replaceRanges(addr, layout.DiffRanges(addr, before, after)...)
	}
	return nil
}

// replaceRanges replaces the record's changes of one block.
func (e *entry) replaceRanges(addr wal.Addr, ranges ...wal.Range) {
	e.Ranges = slices.DeleteFunc(e.Ranges, func(r wal.Range) bool { return r.Addr == addr })
	e.Ranges = append(e.Ranges, ranges...)
}
