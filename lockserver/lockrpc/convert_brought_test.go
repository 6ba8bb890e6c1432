package lockrpc

import (
	"io"
	"reflect"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"dfs/blockstore"
	"dfs/internal/vocab/blockio"
	"dfs/internal/wire/lockpb"
	ls "dfs/lockserver"
	"dfs/tests/support/expect"
)

// scriptedClient keeps the reply.
type scriptedClient struct {
	grpc.ServerStream
	reply *lockpb.ServerMessage
}

func (c *scriptedClient) Recv() (*lockpb.ClientMessage, error) { return nil, io.EOF }
func (c *scriptedClient) Send(m *lockpb.ServerMessage) error   { c.reply = m; return nil }

func TestBroughtBlocksArePacked(t *testing.T) {
	data := append([]byte("DFSi"), make([]byte, 2*blockio.BlockSize-4)...)
	want := []ls.Brought{{ID: 7, Spans: []blockstore.ReadSpan{{Count: 2}},
		Blocks: []blockstore.ReadResult{{Data: data, Present: []byte{1}}}}}
	client := &scriptedClient{}
	expect.NoError(t, (&serverStream{BidiStreamingServer: client}).Send(&ls.ServerMsg{Brought: want}))
	if size := proto.Size(client.reply); size > len(data) || !reflect.DeepEqual(serverFromWire(client.reply).Brought, want) {
		t.Errorf("the blocks take %d bytes, or have changed", size)
	}
}

func TestMalformedPackedBlocksAreLeftOut(t *testing.T) {
	for _, spans := range [][]*lockpb.Span{nil, {{Count: 1}}, {{Count: 1 << 60}}} {
		got := broughtFromWire(&lockpb.Brought{Packed: true, Spans: spans, Data: [][]byte{{9}}, Present: [][]byte{{1}}})
		if got.Blocks[0].Data != nil {
			t.Errorf("spans %v give %d bytes", spans, len(got.Blocks[0].Data))
		}
	}
}
