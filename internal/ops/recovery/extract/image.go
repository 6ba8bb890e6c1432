package extract

import (
	"context"

	"dfs/internal/fsimage"
	"dfs/wal"
)

// Image is the store that a backup restores. It calls f for the runs of present blocks in span, in order. Damage gives
// KindCorrupt.
type Image func(ctx context.Context, span wal.Span, f func(fsimage.Extent) error) error

// Tree returns the file system in the image.
func (im Image) Tree() fsimage.Image { return fsimage.Image{Read: im.read} }

// read is fsimage.Image's Read.
func (im Image) read(ctx context.Context, spans []wal.Span) ([][]byte, error) {
	blocks := make([][]byte, len(spans))
	for i, span := range spans {
		blocks[i] = make([]byte, span.Count*wal.BlockSize)
		if err := im(ctx, span, func(e fsimage.Extent) error {
			copy(blocks[i][(e.Block-span.Block)*wal.BlockSize:], e.Data)
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return blocks, nil
}
