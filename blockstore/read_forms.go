package blockstore

import (
	"context"

	"dfs/blockstore/packed"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// ReadFunc is Reader.Read. Its methods are the other two reads, for a Reader that has no cheaper way to them.
type ReadFunc func(ctx context.Context, spans []ReadSpan, minIndex uint64) ([]ReadResult, uint64, error)

// ReadInto reads, and copies the results.
func (read ReadFunc) ReadInto(ctx context.Context, spans []ReadSpan, minIndex uint64, blocks [][]byte) error {
	results, _, err := read(ctx, spans, minIndex)
	if err != nil {
		return err
	}
	return CopyBlocks(blocks, spans, results)
}

// ReadPacked reads, and packs the results.
func (read ReadFunc) ReadPacked(ctx context.Context, spans []ReadSpan, minIndex uint64) ([]packed.Block, uint64, error) {
	results, index, err := read(ctx, spans, minIndex)
	if err != nil {
		return nil, 0, err
	}
	count := 0
	for _, s := range spans {
		count += int(s.Count)
	}
	blocks, err := packed.Split(packed.Results(results), count)
	return blocks, index, err
}

// CopyBlocks checks the results of a read, and copies them into one buffer for each block.
func CopyBlocks(blocks [][]byte, spans []ReadSpan, results []ReadResult) error {
	if err := CheckResults(spans, results); err != nil {
		return err
	}
	for _, result := range results {
		for data := result.Data; len(data) > 0; blocks = blocks[1:] {
			data = data[copy(blocks[0], data):]
		}
	}
	return nil
}

// CheckResults returns KindIO unless each span has a result of its size.
func CheckResults(spans []ReadSpan, results []ReadResult) error {
	if len(results) != len(spans) {
		return errors.New(errors.KindIO, "the store answered %d of %d spans", len(results), len(spans))
	}
	for i, result := range results {
		if uint64(len(result.Data)) != spans[i].Count*wal.BlockSize {
			return errors.New(errors.KindIO, "the store answered %d bytes for %d blocks", len(result.Data), spans[i].Count)
		}
	}
	return nil
}
