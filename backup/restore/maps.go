package restore

import (
	"context"

	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/wal"
)

// preparePointer starts an operation that replaces one pointer, and adopts and drops the slots. page does not change.
func (l *loader) preparePointer(page *logical.Page, o slot.Owner, next filemap.Pointer) {
	l.op.Reset()
	old := *page.Of(o)
	if old == next {
		return
	}
	var events table.Events
	before := int(page.Pooled())
	after := before + old.Replace(next, &events)
	l.op.Sections.Append(wal.SectionPool, events)
	if after == 0 {
		l.op.Trim(page.Span())
		l.op.AllocDelta = -1
		return
	}
	if before == 0 {
		l.op.Zero(page.Span())
		l.op.AllocDelta = 1
	}
	block, offset := make([]byte, wal.BlockSize), o.Piece%filemap.PerPage*filemap.PointerBytes
	filemap.Set(block, o, next)
	l.op.Write(page.Addr, uint32(offset), block[offset:][:filemap.PointerBytes])
}

// toStore writes a piece's blocks to the store, and takes the covered blocks out of its pointer.
func (l *loader) toStore(ctx context.Context, page *logical.Page, p *piece) error {
	next := page.Of(p.Owner).Without(p.covered)
	l.preparePointer(page, p.Owner, next)
	*page.Of(p.Owner) = next
	for _, block := range (p.data | p.zeros).All() {
		a := wal.Addr{VDisk: p.Ino, Block: p.Piece*slot.PieceBlocks + uint64(block)}
		if l.op.AllocDelta++; p.data.Has(block) {
			l.op.Write(a, 0, p.blocks[block])
		} else {
			l.op.Zero(wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1})
		}
	}
	if l.op.Empty() {
		return nil
	}
	return l.commit(ctx)
}

// eachPages calls f with all map pages in order, some at a time.
func (l *loader) eachPages(ctx context.Context, f func([]*logical.Page) error) error {
	if err := l.flush(ctx); err != nil {
		return err
	}
	index := l.Store.LastIndex()
	return logical.Store{Reader: l.Reader}.ChangedPages(ctx, 0, blockstore.Live, 0, func(addrs []wal.Addr) error {
		pages, err := logical.ReadPages(ctx, l.Store, index, addrs)
		if err != nil {
			return err
		}
		return f(pages)
	})
}

// dropSlots empties every map. Other sessions must be fenced.
func (l *loader) dropSlots(ctx context.Context) error {
	if !l.poolSpace.Enabled {
		return nil
	}
	// Reads that follow a record of this session see the last records of the fenced ones.
	if err := l.writeSuper(ctx, restoringMark(), true); err != nil {
		return err
	}
	if err := l.eachPages(ctx, func(pages []*logical.Page) error {
		for _, page := range pages {
			for i := range page.Pointers {
				if err := l.toStore(ctx, page, &piece{Owner: page.Owner(i), covered: slot.Full}); err != nil {
					return err
				}
			}
		}
		return nil
	}); err != nil {
		return err
	}
	return l.flush(ctx)
}
