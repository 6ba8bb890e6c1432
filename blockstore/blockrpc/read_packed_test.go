package blockrpc

import (
	"bytes"
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/internal/wire/blockpb"
	"dfs/tests/support/expect"
	"dfs/wal"
)

func TestPackedReadGivesTheSameBlocksInFewerBytes(t *testing.T) {
	withClient(t, 3, 1, func(t *testing.T, _ *group, c *Client) {
		spans := []blockstore.ReadSpan{{VDisk: 3, Block: 5, Count: 5}, {VDisk: 4, Block: 99, Count: 1}}
		want, wantIndex, err := c.Read(t.Context(), spans, 1)
		expect.NoError(t, err)
		blocks, index, err := c.ReadPacked(t.Context(), spans, 1)
		expect.NoError(t, err)
		got := make([]byte, len(blocks)*wal.BlockSize)
		for i, b := range blocks {
			b.Unpack(got[i*wal.BlockSize:])
		}
		if index != wantIndex || !bytes.Equal(got, slices.Concat(want[0].Data, want[1].Data)) {
			t.Errorf("the %d blocks at index %d differ from those of a plain read at %d", len(blocks), index, wantIndex)
		}
		conn, _, err := c.cluster.Leader(t.Context())
		expect.NoError(t, err)
		request := requestToWire(c.request([]blockstore.ReadSpan{{VDisk: 3, Count: 1}}, 1), 0) // the fake's block of zeros
		request.Packed = true
		reply, err := blockpb.NewBlockStoreClient(conn).Read(t.Context(), request)
		expect.NoError(t, err)
		if len(reply.Data) > 0 || len(reply.Packed) > 100 {
			t.Errorf("the reply has %d whole spans and %d packed bytes", len(reply.Data), len(reply.Packed))
		}
	})
}
