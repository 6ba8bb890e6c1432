package contents

import (
	"context"
	"math/bits"

	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/wal"
)

// Remains is what is left of a lost inode.
type Remains struct {
	Blocks, Size     uint64 // of a file that has the kept data
	Pooled, MapPages uint64 // of that file too
	Stored           uint64 // the blocks that the store counts as used, kept or not
}

// Salvage frees a lost inode's own block, and all its other blocks except the data below block keep and its map.
// No record that changes f may be pending.
func (c *Changes) Salvage(ctx context.Context, f *File, keep uint64) (Remains, error) {
	data, end, err := f.scan(ctx, f.span(0, keep))
	if err != nil {
		return Remains{}, err
	}
	left, a := Remains{Blocks: data, Size: end * blockSize, Stored: data}, layout.InodeAddr(f.ino)
	spans := []wal.Span{{VDisk: a.VDisk, Block: a.Block, Count: 1}, f.span(keep, wal.BlocksMax)}
	if keep > 0 {
		m, err := c.clearDamage(ctx, f)
		if err != nil {
			return Remains{}, err
		}
		left.Pooled, left.MapPages = m.pooled, m.pages
		left.Blocks += m.pooled + m.pages
		left.Stored += m.pages + m.emptied
		left.Size = max(left.Size, m.end*blockSize)
		spans = append(spans[:1], f.span(keep, filemap.Base), f.span(filemap.Base+filemap.PagesMax, wal.BlocksMax))
	}
	for _, span := range spans {
		count, _, err := f.scan(ctx, span)
		if err != nil {
			return Remains{}, err
		}
		c.trims = append(c.trims, span)
		left.Stored += count
	}
	return left, nil
}

// scan returns how many blocks of span the store has, and the block after the last of them.
func (f *File) scan(ctx context.Context, span wal.Span) (count, end uint64, err error) {
	err = f.eachStored(ctx, span, func(block uint64) { count, end = count+1, block+1 })
	return count, end, err
}

// eachStored calls visit for the blocks of span that the store has, in ascending order.
func (f *File) eachStored(ctx context.Context, span wal.Span, visit func(block uint64)) (err error) {
	for limit := span.Block + span.Count; span.Block < limit; span.Block += span.Count {
		span.Block, err = f.ss.SkipAbsent(ctx, f.ino, wal.Addr{VDisk: span.VDisk, Block: span.Block})
		if err != nil || span.Block >= limit {
			return err
		}
		span.Count = min(WindowBlocks, limit-span.Block)
		bitmap, err := f.ss.Presence(ctx, f.ino, span)
		if err != nil {
			return err
		}
		for i, b := range bitmap {
			for ; b != 0; b &= b - 1 {
				visit(span.Block + uint64(8*i+bits.TrailingZeros8(b)))
			}
		}
	}
	return nil
}
