package snaprestore

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"dfs/fs/fsimage"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/flow"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// present returns the store's blocks in [first, end) of a file's vdisk, as a mask for each 64 blocks from first on.
func (s snapshot) present(ctx context.Context, ino, first, end uint64) (map[uint64]slot.Mask, error) {
	const blocksAtOnce = 1 << 15
	reader, masks := s.store.Reader.At(s.view), map[uint64]slot.Mask{}
	for block := first; block < end; {
		err := flow.Bounded(ctx, func(ctx context.Context) error {
			bitmap, _, err := reader.Presence(ctx, wal.Span{VDisk: ino, Block: block, Count: blocksAtOnce}, 0)
			if err != nil {
				return err
			}
			for word := range slices.Chunk(bitmap, 8) {
				if mask := slot.Mask(binary.LittleEndian.Uint64(word)); mask != 0 {
					masks[(block-first)/slot.PieceBlocks] = mask
				}
				block += slot.PieceBlocks
			}
			if block < end {
				block, err = reader.SkipAbsent(ctx, ino, block, 0)
				block -= block % slot.PieceBlocks
			}
			return err
		})
		if err != nil {
			return nil, removedMeanwhile(err)
		}
	}
	return masks, nil
}

// extent says where a regular file has data. The zero extent is that of an empty file.
type extent struct {
	ino    uint64
	stored map[uint64]slot.Mask // by piece; inline data counts as block 0
	pages  map[uint64]bool      // of the map, by number
	// end is the first block that a truncation in steps has cut off, but may not have freed yet.
	end uint64
	// onlyPage is page 0, if the map has no other.
	onlyPage *logical.Page
}

func (s snapshot) extentOf(ctx context.Context, in *layout.Inode) (e extent, err error) {
	if in == nil || fsimage.IsInline(in) && in.Size == 0 {
		return e, nil
	}
	e = extent{ino: in.Ino, pages: map[uint64]bool{}, end: layout.DataBlocksMax}
	if in.Flags&layout.FlagTruncating != 0 {
		e.end = in.TrimFrom
	}
	if fsimage.IsInline(in) {
		e.stored = map[uint64]slot.Mask{0: 1}
	} else if fsimage.StoredBlocks(in) > 0 {
		if e.stored, err = s.present(ctx, in.Ino, 0, layout.DataBlocksMax); err != nil {
			return e, err
		}
	}
	if in.MapPages == 0 {
		return e, nil
	}
	if in.MapPages == 1 { // as for most photos and songs, which then need one read
		if e.onlyPage, err = s.page(ctx, in.Ino, 0); err != nil || e.onlyPage.Pooled() > 0 {
			e.pages[0] = true
			return e, err
		}
		e.onlyPage = nil
	}
	pages, err := s.present(ctx, in.Ino, filemap.Base, filemap.Base+filemap.PagesMax)
	for word, mask := range pages {
		for _, i := range mask.All() {
			e.pages[word*slot.PieceBlocks+uint64(i)] = true
		}
	}
	return e, err
}

// ranges returns the numbers of the map pages that would cover all data of some extents, ascending.
func ranges(extents ...extent) []uint64 {
	numbers := map[uint64]bool{}
	for _, e := range extents {
		maps.Copy(numbers, e.pages)
		for piece := range e.stored {
			numbers[piece/filemap.PerPage] = true
		}
	}
	return slices.Sorted(maps.Keys(numbers))
}

// pieces returns the pieces that one page covers, without their data.
func (s snapshot) pieces(ctx context.Context, e extent, page uint64) (list [filemap.PerPage]restoring.Piece, err error) {
	decoded := &logical.Page{}
	if e.onlyPage != nil && page == 0 {
		decoded = e.onlyPage
	} else if e.pages[page] {
		if decoded, err = s.page(ctx, e.ino, page); err != nil {
			return list, err
		}
	}
	for i := range list {
		number := page*filemap.PerPage + uint64(i)
		kept := min(e.end-min(e.end, number*slot.PieceBlocks), slot.PieceBlocks)
		cutOff := ^slot.Run(0, int(kept))
		list[i] = restoring.Piece{Number: number, Pointer: decoded.Pointers[i].Without(cutOff), Stored: e.stored[number] &^ cutOff}
	}
	return list, nil
}

func (s snapshot) page(ctx context.Context, ino, number uint64) (*logical.Page, error) {
	at := filemap.PageAt(ino, filemap.Base+number)
	pages, err := logical.ReadPages(ctx, s.store.Reader.At(s.view), 0, []wal.Addr{at.Addr})
	return pages[0], removedMeanwhile(err)
}

// hasData returns the blocks of a piece that may be other than zeros.
func hasData(p restoring.Piece) slot.Mask { return p.Stored | p.Pointer.Mask }

// eachDifference calls f, in order, with both versions of each piece that may differ between a file of the old snapshot
// and one of the present. now may be nil.
func (r *Restorer) eachDifference(ctx context.Context, old, now *layout.Inode, f func(old, now restoring.Piece) error) error {
	was, err := r.old.extentOf(ctx, old)
	if err != nil {
		return err
	}
	is, err := r.now.extentOf(ctx, now)
	if err != nil {
		return err
	}
	for _, page := range ranges(was, is) {
		olds, oldErr := r.old.pieces(ctx, was, page)
		nows, nowErr := r.now.pieces(ctx, is, page)
		if err := cmp.Or(oldErr, nowErr); err != nil {
			return err
		}
		for i := range olds {
			if olds[i].Pointer == nows[i].Pointer && olds[i].Stored|nows[i].Stored == 0 {
				continue
			}
			if err := f(olds[i], nows[i]); err != nil {
				return err
			}
		}
	}
	return nil
}
