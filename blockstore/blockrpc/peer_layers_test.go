package blockrpc

import (
	"bytes"
	"context"
	"reflect"
	"testing"

	"dfs/blockstore/internal/reuse"
	"dfs/blockstore/raftstore"
	"dfs/internal/net/cluster"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// threeLayers has a stack whose layers begin at the snapshots 0, 1 and 2. Each has one block, filled with that number.
type threeLayers struct{ *fakeNode }

func (threeLayers) ServeLayer(_ context.Context, q raftstore.LayerRequest) (l raftstore.PeerLayer, err error) {
	l.From, l.Birth, l.Next = q.From, q.From, (q.From+1)%3
	l.Present, l.Holes = []byte{1, 0}, []byte{2, 0}
	l.Data = bytes.Repeat([]byte{byte(q.From)}, wal.BlockSize)
	l.Applied, l.LastDeletion = 50+uint64(q.From), 40+uint64(q.From)
	return l, nil
}

func TestOneReplyHasAllLayersWithoutTheKnownBlocks(t *testing.T) {
	source := func(n *fakeNode) PeerSource { return threeLayers{n} }
	withPeer(t, source, func(t *testing.T, _ *fakeNode, cl *cluster.Cluster) {
		p, local := NewPeers(cl, func() string { return "" }), reuse.NewBlocks()
		local.Add(bytes.Repeat([]byte{0}, wal.BlockSize))
		local.Add(bytes.Repeat([]byte{1}, wal.BlockSize))
		var q raftstore.LayerRequest
		reply := expect.Value(p.FetchLayers(t.Context(), "a:1", q, local.Digests()))
		fetched := 0
		for _, l := range reply {
			want := expect.Value(threeLayers{}.ServeLayer(t.Context(), q))
			if got, err := local.Rebuild(l); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("the layer from %d differs, or %v", q.From, err)
			}
			got, err := p.FetchLayers(t.Context(), "a:1", q, reuse.Digests{})
			if err != nil || !reflect.DeepEqual(got, []reuse.Layer{{PeerLayer: want}}) {
				t.Errorf("without digests, the layer from %d differs, or %v", q.From, err)
			}
			fetched += len(l.Data)
			q.From = want.Next
		}
		if len(reply) != 3 || fetched != wal.BlockSize {
			t.Errorf("%d layers with %d bytes", len(reply), fetched)
		}
	})
}
