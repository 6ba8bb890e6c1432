package blockstore

import (
	"context"

	"dfs/internal/base/errors"
	"dfs/wal"
)

// BufferReader is optional for a Reader. It saves ReadInto an allocation and a copy.
type BufferReader interface {
	ReadInto(ctx context.Context, spans []ReadSpan, minIndex uint64, blocks [][]byte) error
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
