package extract

import (
	"context"

	"dfs/internal/ops/backup/archive"
	"dfs/internal/ops/backup/fstree"
	"dfs/wal"
)

// Image is the store that a backup restores. It calls f for the runs of present blocks in span, in order. Damage gives
// KindCorrupt.
type Image func(ctx context.Context, span wal.Span, f func(archive.Extent) error) error

// Tree returns the file system in the image.
func (im Image) Tree() fstree.Tree { return fstree.Tree{Read: im.read} }

// read is fstree.Tree's Read.
func (im Image) read(ctx context.Context, spans []wal.Span) ([][]byte, error) {
	blocks := make([][]byte, len(spans))
	for i, span := range spans {
		blocks[i] = make([]byte, span.Count*wal.BlockSize)
		if err := im(ctx, span, func(e archive.Extent) error {
			copy(blocks[i][(e.Block-span.Block)*wal.BlockSize:], e.Data)
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return blocks, nil
}
