package logical

import (
	"context"
	"slices"
	"sync"

	"dfs/blockstore"
	"dfs/blockstore/damage"
	"dfs/fs/layout"
	"dfs/internal/base/flow"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// Read fills the start of data with the blocks of spans, at most ReadBlocksMax. Absent blocks read as zeros.
func (s Store) Read(ctx context.Context, v blockstore.View, spans []wal.Span, data []byte) error {
	blocks := slices.Collect(slices.Chunk(data[:countBlocks(spans)*wal.BlockSize], wal.BlockSize))
	if s.Pool == nil {
		return s.readStored(ctx, v, spans, blocks)
	}
	addrs := addrsOf(spans)
	pointers, err := s.pointersOf(ctx, v, addrs)
	if err != nil {
		return err
	}
	var plan readPlan
	for i, a := range addrs {
		plan.add(a, pointers[i], blocks[i])
	}
	if err := s.readStored(ctx, v, plan.spans, plan.blocks); err != nil {
		return err
	}
	for i, a := range addrs {
		if ino, ok := layout.InodeAt(a); ok {
			hideMap(ino, blocks[i])
		}
	}
	if len(plan.slots) == 0 {
		return nil
	}
	return s.readPooled(ctx, plan.slots)
}

func addrsOf(spans []wal.Span) []wal.Addr {
	addrs := make([]wal.Addr, 0, countBlocks(spans))
	for _, span := range spans {
		for i := range span.Count {
			addrs = append(addrs, wal.Addr{VDisk: span.VDisk, Block: span.Block + i})
		}
	}
	return addrs
}

// pointersOf returns the pointer of each block's piece. It skips a piece with a damaged one, and leaves that empty.
func (s Store) pointersOf(ctx context.Context, v blockstore.View, addrs []wal.Addr) ([]filemap.Pointer, error) {
	var pages []wal.Addr
	users := map[wal.Addr][]int{}
	for i, a := range addrs {
		if page := filemap.PageOf(PieceAt(a)).Addr; IsContent(wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1}) {
			if users[page] == nil {
				pages = append(pages, page)
			}
			users[page] = append(users[page], i)
		}
	}
	pointers := make([]filemap.Pointer, len(addrs))
	return pointers, eachPage(ctx, s.Reader.At(v), pages, func(n int, page []byte) error {
		for _, i := range users[pages[n]] {
			p, damaged, err := pointerIn(page, PieceAt(addrs[i]))
			if damaged {
				err = s.skip(pieceSpan(PieceAt(addrs[i])))
			}
			if err != nil {
				return err
			}
			pointers[i] = p
		}
		return nil
	})
}

// readPlan divides a read between the store and the pool.
type readPlan struct {
	spans  []wal.Span
	blocks [][]byte // for spans
	slots  []slot.Data
}

func (r *readPlan) add(a wal.Addr, p filemap.Pointer, buffer []byte) {
	switch bit := slot.Mask(1) << (a.Block % slot.PieceBlocks); {
	case p.Zeros&bit != 0:
		clear(buffer)
	case p.Mask&bit != 0:
		if n := len(r.slots); n == 0 || r.slots[n-1].Owner != PieceAt(a) || r.slots[n-1].Mask >= bit {
			r.slots = append(r.slots, slot.Data{Ref: p.Ref, Owner: PieceAt(a)})
		}
		last := &r.slots[len(r.slots)-1]
		last.Mask, last.Blocks = last.Mask|bit, append(last.Blocks, buffer)
	default:
		if n := len(r.spans); n == 0 || r.spans[n-1].VDisk != a.VDisk || r.spans[n-1].Block+r.spans[n-1].Count != a.Block {
			r.spans = append(r.spans, wal.Span{VDisk: a.VDisk, Block: a.Block})
		}
		r.spans[len(r.spans)-1].Count++
		r.blocks = append(r.blocks, buffer)
	}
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
		var plan readPlan
		for i, a := range addrs[first:min(len(addrs), first+ReadBlocksMax)] {
			plan.add(a, filemap.Pointer{}, buffer[i*wal.BlockSize:][:wal.BlockSize])
		}
		if err := readInto(ctx, r, minIndex, plan.spans, plan.blocks); err != nil {
			return err
		}
		for i, block := range plan.blocks {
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
		return r.ReadInto(damage.Report(ctx), spans, minIndex, blocks)
	})
}

func countBlocks(spans []wal.Span) (n uint64) {
	for _, span := range spans {
		n += span.Count
	}
	return n
}
