package logical

import (
	"context"
	"iter"
	"slices"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// Page is a decoded page of a file's map. An absent page has no pointers.
type Page struct {
	filemap.PageAddr
	Pointers [filemap.PerPage]filemap.Pointer
	// unknown has the blocks that each damaged pointer may have had: those that the store lacks.
	unknown map[slot.Owner]slot.Mask
}

// IsContent reports whether a span lies where a regular file has its contents.
func IsContent(s wal.Span) bool {
	return layout.KindOfVDisk(s.VDisk) == layout.VDiskInode && s.Block+s.Count <= layout.DataBlocksMax
}

// IsMap reports whether a span overlaps the place of a file's map.
func IsMap(s wal.Span) bool {
	return layout.KindOfVDisk(s.VDisk) == layout.VDiskInode &&
		s.Block < filemap.Base+filemap.PagesMax && s.Block+s.Count > filemap.Base
}

// PieceAt returns the piece that has a block of a file.
func PieceAt(a wal.Addr) slot.Owner {
	return slot.Owner{Ino: a.VDisk, Piece: a.Block / slot.PieceBlocks}
}

func emptyPage(a wal.Addr) *Page { return &Page{Addr: a} }

// Of returns the pointer of one of the page's pieces.
func (p *Page) Of(o slot.Owner) *filemap.Pointer { return &p.Pointers[o.Piece%filemap.PerPage] }

// Pooled counts the blocks in the page's masks.
func (p *Page) Pooled() (blocks uint64) {
	for i := range p.Pointers {
		blocks += uint64(p.Pointers[i].Present().Count())
	}
	return blocks
}

// BeyondStore returns the pooled blocks less the page's own, which the store counts.
func (p *Page) BeyondStore() uint64 {
	if absent := p.Pooled() == 0 && p.unknown == nil; absent {
		return 0
	}
	return p.Pooled() - 1 // may wrap around, which a sum undoes
}

// ReadPages returns the map pages at the given addresses.
func ReadPages(ctx context.Context, r blockstore.Reader, minIndex uint64, addrs []wal.Addr) ([]*Page, error) {
	pages := make([]*Page, len(addrs))
	return pages, ReadEach(ctx, r, minIndex, addrs, func(n int, block []byte) error {
		p := emptyPage(addrs[n])
		pages[n] = p
		for e, err := range p.Entries(block) {
			if err != nil {
				return err
			}
			*p.Of(e.Owner) = e.Pointer
		}
		return nil
	})
}

// MapChanges calls f, in order, with both versions of each map page that may differ between two views. A from of 0 is
// the empty store. It leaves out the inodes below firstIno. Damaged pointers appear as allocated zeros.
func (s Store) MapChanges(ctx context.Context, from, to blockstore.View, firstIno uint64,
	f func(old, now *Page) error,
) error {
	return s.ChangedPages(ctx, from, to, firstIno, func(addrs []wal.Addr) error {
		unwanted := func(a wal.Addr) bool { return !s.wants(filemap.PageAddr{Addr: a}.Covered()) }
		return s.PageVersions(ctx, from, to, slices.DeleteFunc(addrs, unwanted), f)
	})
}

// PageVersions is MapChanges for the given pages.
func (s Store) PageVersions(ctx context.Context, from, to blockstore.View, pages []wal.Addr,
	f func(old, now *Page) error,
) error {
	for addrs := range slices.Chunk(pages, ReadBlocksMax) {
		now, err := s.paddedPages(ctx, to, addrs)
		var old []*Page
		if err == nil && from != 0 {
			old, err = s.paddedPages(ctx, from, addrs)
		}
		for i := 0; i < len(addrs) && err == nil; i++ {
			if from == 0 {
				old = append(old, emptyPage(addrs[i]))
			}
			err = f(old[i], now[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ChangedPages calls f with the addresses of the pages that MapChanges reads, some at a time.
func (s Store) ChangedPages(ctx context.Context, from, to blockstore.View, firstIno uint64,
	f func([]wal.Addr) error,
) error {
	var addrs []wal.Addr
	c := cursor{reader: s.Reader, from: from, to: to, after: &blockstore.ChunkID{VDisk: firstIno}, wanted: IsMap}
	err := c.each(ctx, nil, func(c blockstore.Change) error {
		for at := range PagesIn(c) {
			addrs = append(addrs, at)
			if len(addrs) == ReadBlocksMax {
				if err := f(addrs); err != nil {
					return err
				}
				addrs = nil
			}
		}
		return nil
	})
	if err != nil || len(addrs) == 0 {
		return err
	}
	return f(addrs)
}

// PagesIn yields the map pages that a change has written or trimmed. IsMap must hold for its chunk.
func PagesIn(c blockstore.Change) iter.Seq[wal.Addr] {
	return func(yield func(wal.Addr) bool) {
		changed := changedBlocks(c)
		for at := range filemap.Pages(c.Span(), changed[:]) {
			if !yield(at.Addr) {
				return
			}
		}
	}
}

// changedBlocks returns the bitmap of the blocks that were written or trimmed.
func changedBlocks(c blockstore.Change) (bitmap [blockstore.ChunkBlocks / 8]byte) {
	copy(bitmap[:], c.Written)
	for i := range min(len(bitmap), len(c.Trimmed)) {
		bitmap[i] |= c.Trimmed[i]
	}
	return bitmap
}
