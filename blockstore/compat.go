package blockstore

import "context"

// ReadInto reads at most ReadBlocksMax blocks into the caller's buffers, one for each block. An absent block reads as
// zeros. After an error the content of the buffers is undefined.
func ReadInto(ctx context.Context, r Reader, spans []ReadSpan, minIndex uint64, blocks [][]byte) error {
	if direct, ok := r.(BufferReader); ok {
		return direct.ReadInto(ctx, spans, minIndex, blocks)
	}
	results, _, err := r.Read(ctx, spans, minIndex)
	if err != nil {
		return err
	}
	return CopyBlocks(blocks, spans, results)
}
