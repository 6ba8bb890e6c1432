package browse

import (
	"context"
	"math"
	"sync/atomic"

	"dfs/blockstore"
	"dfs/internal/ops/backup/archive"
	"dfs/internal/ops/backup/repo/format"
	"dfs/wal"
)

// blocks is one backup as a block store.
type blocks struct {
	*source
	name format.Name
	root atomic.Pointer[format.Root] // nil until the first read
}

var _ blockstore.Reader = (*blocks)(nil)

func (b *blocks) load(ctx context.Context) (root *format.Root, err error) {
	if root = b.root.Load(); root == nil {
		root, err = b.repo.Root(ctx, b.name)
		b.root.Store(root)
	}
	return root, err
}

// markPresent sets the bits of part in the bitmap of whole.
func markPresent(bitmap []byte, whole, part wal.Span) {
	for i := part.Block - whole.Block; i < part.Block-whole.Block+part.Count; i++ {
		bitmap[i/8] |= 1 << (i % 8)
	}
}

func (b *blocks) Read(ctx context.Context, spans []wal.Span, _ uint64) ([]blockstore.ReadResult, uint64, error) {
	root, err := b.load(ctx)
	if err != nil {
		return nil, 0, err
	}
	results := make([]blockstore.ReadResult, len(spans))
	for i, span := range spans {
		r := &results[i]
		r.Data, r.Present = make([]byte, span.Count*wal.BlockSize), make([]byte, (span.Count+7)/8)
		if err := b.reader.Image(root)(ctx, span, func(e archive.Extent) error {
			copy(r.Data[(e.Block-span.Block)*wal.BlockSize:], e.Data)
			markPresent(r.Present, span, e.Span)
			return nil
		}); err != nil {
			return nil, 0, err
		}
	}
	return results, 0, nil
}

func (b *blocks) Presence(ctx context.Context, span wal.Span, _ uint64) ([]byte, uint64, error) {
	root, err := b.load(ctx)
	if err != nil {
		return nil, 0, err
	}
	bitmap := make([]byte, (span.Count+7)/8)
	for e, err := range b.reader.Entries(ctx, root, span) {
		if err != nil {
			return nil, 0, err
		}
		markPresent(bitmap, span, e.Span)
	}
	return bitmap, 0, nil
}

func (b *blocks) SkipAbsent(ctx context.Context, vdisk, block, _ uint64) (uint64, error) {
	root, err := b.load(ctx)
	if err != nil || block >= wal.BlocksMax {
		return math.MaxUint64, err
	}
	for e, err := range b.reader.Entries(ctx, root, wal.Span{VDisk: vdisk, Block: block, Count: wal.BlocksMax - block}) {
		return e.Block, err
	}
	return math.MaxUint64, nil
}
