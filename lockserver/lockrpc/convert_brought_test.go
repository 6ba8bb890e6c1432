package lockrpc

import (
	"reflect"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"dfs/blockstore"
	"dfs/internal/testing/expect"
	"dfs/internal/vocab/blockio"
	"dfs/internal/wire/lockpb"
	ls "dfs/lockserver"
)

// scriptedClient sends its hello, and keeps the reply.
type scriptedClient struct {
	grpc.ServerStream
	hello *lockpb.ClientMessage
	reply *lockpb.ServerMessage
}

func (c *scriptedClient) Recv() (*lockpb.ClientMessage, error) { return c.hello, nil }
func (c *scriptedClient) Send(m *lockpb.ServerMessage) error   { c.reply = m; return nil }

func TestOnlyAClientThatUnpacksGetsPackedBlocks(t *testing.T) {
	data := append([]byte("DFSi"), make([]byte, 2*blockio.BlockSize-4)...)
	want := []ls.Brought{{ID: 7, Spans: []blockstore.ReadSpan{{Count: 2}},
		Blocks: []blockstore.ReadResult{{Data: data, Present: []byte{1}}}}}
	for _, isReleased := range []bool{true, false} {
		client := &scriptedClient{hello: clientToWire(&ls.ClientMsg{Hello: &ls.Hello{}})}
		if isReleased {
			client.hello.Hello.Unpacks = false
		}
		stream := &serverStream{BidiStreamingServer: client}
		_, err := stream.Recv()
		expect.NoError(t, err)
		expect.NoError(t, stream.Send(&ls.ServerMsg{Brought: want}))
		size := proto.Size(client.reply)
		if isWhole := size > len(data); isWhole != isReleased || !reflect.DeepEqual(serverFromWire(client.reply).Brought, want) {
			t.Errorf("released %v: the blocks take %d bytes, or have changed", isReleased, size)
		}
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
