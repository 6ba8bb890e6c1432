package blockstore

import (
	"bytes"
	"context"
	"testing"

	"dfs/internal/base/errors"
	"dfs/wal"
)

func TestReadFuncReadsInto(t *testing.T) {
	data := bytes.Repeat([]byte("abc"), wal.BlockSize)[:2*wal.BlockSize]
	read := ReadFunc(func(context.Context, []ReadSpan, uint64) ([]ReadResult, uint64, error) {
		return []ReadResult{{Data: data}}, 0, nil
	})
	blocks := [][]byte{make([]byte, wal.BlockSize), make([]byte, wal.BlockSize)}
	err := read.ReadInto(t.Context(), []ReadSpan{{Count: 2}}, 0, blocks)
	if err != nil || !bytes.Equal(bytes.Join(blocks, nil), data) {
		t.Errorf("the buffers differ from the reply: %v", err)
	}
	if err := read.ReadInto(t.Context(), []ReadSpan{{Count: 1}}, 0, blocks[:1]); !errors.Is(err, errors.KindIO) {
		t.Errorf("a reply of the wrong size: %v", err)
	}
}
