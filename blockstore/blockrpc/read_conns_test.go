package blockrpc

import (
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// TestReadIntoWithoutReadConnections reads from a node that offers none.
func TestReadIntoWithoutReadConnections(t *testing.T) {
	withClient(t, 1, 1, func(t *testing.T, _ *group, c *Client) {
		spans := []blockstore.ReadSpan{{VDisk: 3, Block: 5, Count: 2}, {VDisk: 4, Block: 99, Count: 1}}
		blocks := slices.Collect(slices.Chunk(make([]byte, 3*wal.BlockSize), wal.BlockSize))
		if err := c.ReadInto(t.Context(), spans, 1, blocks); err != nil {
			t.Fatal(err)
		}
		if got := []byte{blocks[0][0], blocks[1][0], blocks[2][0]}; !slices.Equal(got, []byte{5, 6, 99}) {
			t.Fatalf("got the blocks %v", got)
		}
		for name, wrong := range map[string][][]byte{
			"too few buffers": blocks[:2],
			"a short buffer":  {blocks[0], blocks[1], blocks[2][1:]},
		} {
			if err := c.ReadInto(t.Context(), spans, 1, wrong); !errors.Is(err, errors.KindInvalid) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
