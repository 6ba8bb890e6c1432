package fstest

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/packed"
	"dfs/wal"
)

// ReadInto goes through Read.
func (s *Store) ReadInto(ctx context.Context, spans []wal.Span, minIndex uint64, blocks [][]byte) error {
	return blockstore.ReadFunc(s.Read).ReadInto(ctx, spans, minIndex, blocks)
}

// ReadPacked goes through Read.
func (s *Store) ReadPacked(ctx context.Context, spans []wal.Span, minIndex uint64) ([]packed.Block, uint64, error) {
	return blockstore.ReadFunc(s.Read).ReadPacked(ctx, spans, minIndex)
}

// ThroughRead sends all three kinds of read to s.Read. So a fake that embeds a store needs to override only Read.
func ThroughRead(s blockstore.Store) blockstore.Store { return throughRead{s} }

type throughRead struct{ blockstore.Store }

func (s throughRead) ReadInto(ctx context.Context, spans []wal.Span, minIndex uint64, blocks [][]byte) error {
	return blockstore.ReadFunc(s.Read).ReadInto(ctx, spans, minIndex, blocks)
}

func (s throughRead) ReadPacked(ctx context.Context, spans []wal.Span, minIndex uint64) ([]packed.Block, uint64, error) {
	return blockstore.ReadFunc(s.Read).ReadPacked(ctx, spans, minIndex)
}
