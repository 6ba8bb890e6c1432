package blockstore

import (
	"bytes"
	"context"
	"testing"

	"dfs/internal/base/errors"
	"dfs/wal"
)

// releasedReader has no ReadInto. It replies to each read with data.
type releasedReader struct {
	Reader
	data []byte
}

func (r releasedReader) Read(context.Context, []ReadSpan, uint64) ([]ReadResult, uint64, error) {
	return []ReadResult{{Data: r.data}}, 0, nil
}

func TestReadIntoFromReleasedReader(t *testing.T) {
	r := releasedReader{data: bytes.Repeat([]byte("abc"), wal.BlockSize)[:2*wal.BlockSize]}
	blocks := [][]byte{make([]byte, wal.BlockSize), make([]byte, wal.BlockSize)}
	err := ReadInto(t.Context(), r, []ReadSpan{{Count: 2}}, 0, blocks)
	if err != nil || !bytes.Equal(bytes.Join(blocks, nil), r.data) {
		t.Errorf("the buffers differ from the reply: %v", err)
	}
	if err := ReadInto(t.Context(), r, []ReadSpan{{Count: 1}}, 0, blocks[:1]); !errors.Is(err, errors.KindIO) {
		t.Errorf("a reply of the wrong size: %v", err)
	}
}
