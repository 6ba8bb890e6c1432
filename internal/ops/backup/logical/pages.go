package logical

import (
	"context"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
	"dfs/wal"
)

// Page is a decoded page of a file's map. An absent page has no pointers.
type Page struct {
	wal.Addr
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

// PageAddr returns the place of a piece's pointer.
func PageAddr(o slot.Owner) wal.Addr { return wal.Addr{VDisk: o.Ino, Block: filemap.Block(o.Piece)} }

// Owner returns the piece of pointer i.
func (p *Page) Owner(i int) slot.Owner {
	return slot.Owner{Ino: p.VDisk, Piece: (p.Block-filemap.Base)*filemap.PerPage + uint64(i)}
}

// Of returns the pointer of one of the page's pieces.
func (p *Page) Of(o slot.Owner) *filemap.Pointer { return &p.Pointers[o.Piece%filemap.PerPage] }

// Pooled counts the blocks in the page's masks.
func (p *Page) Pooled() (blocks uint64) {
	for i := range p.Pointers {
		blocks += uint64(p.Pointers[i].Present().Count())
	}
	return blocks
}

// beyondStore returns the pooled blocks less the page's own, which the store counts.
func (p *Page) beyondStore() uint64 {
	if absent := p.Pooled() == 0 && p.unknown == nil; absent {
		return 0
	}
	return p.Pooled() - 1 // may wrap around, which a sum undoes
}

// ReadPages returns the map pages at the given addresses.
func ReadPages(ctx context.Context, r blockstore.Reader, minIndex uint64, addrs []wal.Addr) ([]*Page, error) {
	pages := make([]*Page, len(addrs))
	return pages, ReadEach(ctx, r, minIndex, addrs, func(n int, block []byte) (err error) {
		p := &Page{Addr: addrs[n]}
		for i := 0; i < filemap.PerPage && err == nil; i++ {
			p.Pointers[i], err = filemap.Get(block, p.Owner(i))
		}
		pages[n] = p
		return err
	})
}

// MapChanges calls f, in order, with both versions of each map page that may differ between two views. A from of 0 is
// the empty store. It leaves out the inodes below firstIno. Damaged pointers appear as allocated zeros.
func (s Store) MapChanges(ctx context.Context, from, to blockstore.View, firstIno uint64,
	f func(old, now *Page) error,
) error {
	return s.ChangedPages(ctx, from, to, firstIno, func(addrs []wal.Addr) error {
		now, err := s.paddedPages(ctx, to, addrs)
		var old []*Page
		if err == nil && from != 0 {
			old, err = s.paddedPages(ctx, from, addrs)
		}
		for i := 0; i < len(addrs) && err == nil; i++ {
			if from == 0 {
				old = append(old, &Page{Addr: addrs[i]})
			}
			err = f(old[i], now[i])
		}
		return err
	})
}

// ChangedPages calls f with the addresses of the pages that MapChanges reads, some at a time.
func (s Store) ChangedPages(ctx context.Context, from, to blockstore.View, firstIno uint64,
	f func([]wal.Addr) error,
) error {
	var addrs []wal.Addr
	c := cursor{reader: s.Reader, from: from, to: to, after: &blockstore.ChunkID{VDisk: firstIno}, wanted: IsMap}
	err := c.each(ctx, nil, func(c blockstore.Change) error {
		span := c.Span()
		for i := range span.Count {
			if HasBit(c.Written, i) || HasBit(c.Trimmed, i) {
				addrs = append(addrs, wal.Addr{VDisk: span.VDisk, Block: span.Block + i})
			}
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
