package fsimage

import (
	"context"

	"dfs/blockstore"
	"dfs/wal"
)

// Kind is what an extent says about its blocks.
type Kind uint8

// The kinds of extent. Backups store these numbers.
const (
	Data Kind = iota + 1 // the blocks are present and have the given bytes
	Zero                 // the blocks are present and hold zeros
	Trim                 // the blocks are absent
)

// Extent is a run of blocks of one kind.
type Extent struct {
	Kind Kind
	wal.Span
	Data []byte // nil unless Kind is Data
}

// First returns the address of the first block.
func (e Extent) First() wal.Addr { return wal.Addr{VDisk: e.VDisk, Block: e.Block} }

// Last returns the address of the last block.
func (e Extent) Last() wal.Addr { return wal.Addr{VDisk: e.VDisk, Block: e.Block + e.Count - 1} }

// Slice returns count blocks of e, starting skip blocks into it.
func (e Extent) Slice(skip, count uint64) Extent {
	e.Block, e.Count = e.Block+skip, count
	if e.Data != nil {
		e.Data = e.Data[skip*wal.BlockSize : (skip+count)*wal.BlockSize]
	}
	return e
}

// Extents is the store that a backup restores. It calls f for the runs of present blocks in span, in order. Damage
// gives KindCorrupt.
type Extents func(ctx context.Context, span wal.Span, f func(Extent) error) error

// Read returns a span as a block store does.
func (each Extents) Read(ctx context.Context, span wal.Span) (blockstore.ReadResult, error) {
	r := blockstore.ReadResult{Data: make([]byte, span.Count*wal.BlockSize), Present: make([]byte, (span.Count+7)/8)}
	return r, each(ctx, span, func(e Extent) error {
		copy(r.Data[(e.Block-span.Block)*wal.BlockSize:], e.Data)
		markPresent(r.Present, span, e.Span)
		return nil
	})
}

// Presence is Read without the bytes.
func (each Extents) Presence(ctx context.Context, span wal.Span) ([]byte, error) {
	bitmap := make([]byte, (span.Count+7)/8)
	return bitmap, each(ctx, span, func(e Extent) error {
		markPresent(bitmap, span, e.Span)
		return nil
	})
}

// markPresent sets the bits of part in the bitmap of whole.
func markPresent(bitmap []byte, whole, part wal.Span) {
	for i := part.Block - whole.Block; i < part.Block-whole.Block+part.Count; i++ {
		bitmap[i/8] |= 1 << (i % 8)
	}
}

// OfExtents returns the file system in a backup. It has no Presence, for which a backup's index is cheaper.
func OfExtents(each Extents) Image {
	return OfSpans(func(ctx context.Context, span wal.Span) ([]byte, error) {
		r, err := each.Read(ctx, span)
		return r.Data, err
	})
}
