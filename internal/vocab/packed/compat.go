package packed

import (
	"context"

	"dfs/internal/vocab/blockio"
)

// PlainReader is the part of blockstore.Reader that ReaderOf needs.
type PlainReader interface {
	Read(ctx context.Context, spans []blockio.Span, minIndex uint64) ([]blockio.ReadResult, uint64, error)
}

// ReaderOf adapts the released interface, which promises only Read.
func ReaderOf(r PlainReader) Reader {
	if able, ok := r.(Reader); ok {
		return able
	}
	return packer{r}
}

type packer struct{ plain PlainReader }

func (p packer) ReadPacked(ctx context.Context, spans []blockio.Span, minIndex uint64) ([]Block, uint64, error) {
	results, index, err := p.plain.Read(ctx, spans, minIndex)
	if err != nil {
		return nil, 0, err
	}
	count := 0
	for _, s := range spans {
		count += int(s.Count)
	}
	blocks, err := Split(Results(results), count)
	return blocks, index, err
}
