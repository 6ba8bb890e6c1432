package browse

import (
	"context"
	"math"
	"sync/atomic"

	"dfs/backup/repo/format"
	"dfs/blockstore"
	"dfs/blockstore/packed"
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

func (b *blocks) Read(ctx context.Context, spans []wal.Span, _ uint64) ([]blockstore.ReadResult, uint64, error) {
	root, err := b.load(ctx)
	if err != nil {
		return nil, 0, err
	}
	results := make([]blockstore.ReadResult, len(spans))
	for i, span := range spans {
		if results[i], err = b.reader.Image(root).Read(ctx, span); err != nil {
			return nil, 0, err
		}
	}
	return results, 0, nil
}

func (b *blocks) ReadInto(ctx context.Context, spans []wal.Span, minIndex uint64, blocks [][]byte) error {
	return blockstore.ReadFunc(b.Read).ReadInto(ctx, spans, minIndex, blocks)
}

func (b *blocks) ReadPacked(ctx context.Context, spans []wal.Span, minIndex uint64) ([]packed.Block, uint64, error) {
	return blockstore.ReadFunc(b.Read).ReadPacked(ctx, spans, minIndex)
}

func (b *blocks) Presence(ctx context.Context, span wal.Span, _ uint64) ([]byte, uint64, error) {
	root, err := b.load(ctx)
	if err != nil {
		return nil, 0, err
	}
	bitmap, err := b.reader.Outline(root).Presence(ctx, span)
	return bitmap, 0, err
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
