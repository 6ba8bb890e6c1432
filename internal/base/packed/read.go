package packed

import (
	"context"

	"dfs/internal/base/blockio"
)

// Reader is a blockstore.Reader that can leave out the zeros.
type Reader interface {
	// ReadPacked is Read of at most blockio.ReadBlocksMax blocks. It returns the blocks of all spans in one list.
	ReadPacked(ctx context.Context, spans []blockio.Span, minIndex uint64) (blocks []Block, index uint64, err error)
}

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

// Results packs the blocks of a read. It leaves out a block that is cut short, so that Split reports the error.
func Results(results []blockio.ReadResult) (out []byte) {
	for _, r := range results {
		out = Append(out, r.Data[:len(r.Data)-len(r.Data)%blockio.BlockSize])
	}
	return out
}
