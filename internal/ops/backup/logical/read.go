package logical

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/ops/backup/archive"
	"dfs/internal/ops/backup/flow"
	"dfs/internal/pool/slot"
	"dfs/wal"
)

// Read fills the start of data with the blocks of spans, at most ReadBlocksMax. Absent blocks read as zeros.
func (s Store) Read(ctx context.Context, v blockstore.View, spans []wal.Span, data []byte) error {
	blocks := slices.Collect(slices.Chunk(data[:countBlocks(spans)*wal.BlockSize], wal.BlockSize))
	if err := readInto(ctx, s.Reader.At(v), 0, spans, blocks); err != nil || s.Pool == nil {
		return err
	}
	// In the store a pooled block is a hole, so only zeros need a look at the map.
	blank := map[wal.Addr][]blankBlock{}
	for _, span := range spans {
		for i, block := range blocks[:span.Count] {
			a := wal.Addr{VDisk: span.VDisk, Block: span.Block + uint64(i)}
			if ino, ok := layout.InodeAt(a); ok {
				hideMap(ino, block)
			} else if IsContent(span) && bytes.Equal(block, zeroBlock[:]) {
				page := PageAddr(PieceAt(a))
				blank[page] = append(blank[page], blankBlock{a, block})
			}
		}
		blocks = blocks[span.Count:]
	}
	return s.readPooled(ctx, v, blank)
}

// blankBlock is a block of a file that the store gave as zeros.
type blankBlock struct {
	wal.Addr
	buffer []byte
}

// readPooled fills those of the blocks that are in the pool. The keys are their map pages.
func (s Store) readPooled(ctx context.Context, v blockstore.View, blank map[wal.Addr][]blankBlock) error {
	pages, err := ReadPages(ctx, s.Reader.At(v), 0, slices.SortedFunc(maps.Keys(blank), archive.Compare))
	if err != nil {
		return err
	}
	var reads []slot.Data
	for _, page := range pages {
		for _, b := range blank[page.Addr] {
			owner, bit := PieceAt(b.Addr), slot.Mask(1)<<(b.Block%slot.PieceBlocks)
			p := page.Of(owner)
			if p.Mask&bit == 0 {
				continue
			}
			if n := len(reads); n == 0 || reads[n-1].Owner != owner || reads[n-1].Mask >= bit {
				reads = append(reads, slot.Data{Info: slot.Info{Ref: p.Ref, Owner: owner}})
			}
			last := &reads[len(reads)-1]
			last.Mask, last.Blocks = last.Mask|bit, append(last.Blocks, b.buffer)
		}
	}
	if len(reads) == 0 {
		return nil
	}
	return flow.Bounded(ctx, func(ctx context.Context) error { return s.Pool.Get(ctx, reads) })
}

// hideMap rewrites an inode as if all its blocks were in the store. A damaged inode stays as it is.
func hideMap(ino uint64, block []byte) {
	if in, err := layout.DecodeInode(ino, block); err == nil && in.MapPages > 0 {
		in.Blocks -= in.MapPages
		in.Flags, in.MapPages, in.Pooled = in.Flags&^layout.FlagMapped, 0, 0
		in.EncodeInto(block)
	}
}

var readBuffers = sync.Pool{New: func() any { return new([ReadBlocksMax * wal.BlockSize]byte) }}

// ReadEach calls f with the stored block at each address, in order. The block is valid only during the call.
func ReadEach(ctx context.Context, r blockstore.Reader, minIndex uint64, addrs []wal.Addr,
	f func(i int, block []byte) error,
) error {
	if len(addrs) == 0 {
		return nil
	}
	buffer := readBuffers.Get().(*[ReadBlocksMax * wal.BlockSize]byte)
	for first := 0; first < len(addrs); first += ReadBlocksMax {
		var spans []wal.Span
		var blocks [][]byte
		for i, a := range addrs[first:min(len(addrs), first+ReadBlocksMax)] {
			if n := len(spans); n == 0 || spans[n-1].VDisk != a.VDisk || spans[n-1].Block+spans[n-1].Count != a.Block {
				spans = append(spans, wal.Span{VDisk: a.VDisk, Block: a.Block})
			}
			spans[len(spans)-1].Count++
			blocks = append(blocks, buffer[i*wal.BlockSize:][:wal.BlockSize])
		}
		if err := readInto(ctx, r, minIndex, spans, blocks); err != nil {
			return err
		}
		for i, block := range blocks {
			if err := f(first+i, block); err != nil {
				return err
			}
		}
	}
	readBuffers.Put(buffer)
	return nil
}

func readInto(ctx context.Context, r blockstore.Reader, minIndex uint64, spans []wal.Span, blocks [][]byte) error {
	if len(blocks) == 0 {
		return nil
	}
	return flow.Bounded(ctx, func(ctx context.Context) error {
		return blockstore.ReadInto(ctx, r, spans, minIndex, blocks)
	})
}

func countBlocks(spans []wal.Span) (n uint64) {
	for _, span := range spans {
		n += span.Count
	}
	return n
}

// ReadBlock returns one stored block.
func ReadBlock(ctx context.Context, r blockstore.Reader, a wal.Addr, minIndex uint64) (block []byte, err error) {
	err = flow.Bounded(ctx, func(ctx context.Context) error {
		results, _, err := r.Read(ctx, []blockstore.ReadSpan{{VDisk: a.VDisk, Block: a.Block, Count: 1}}, minIndex)
		if err == nil {
			block = results[0].Data
		}
		return err
	})
	return block, err
}
