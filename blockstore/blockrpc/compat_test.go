package blockrpc

import (
	"reflect"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/net/readconn"
	"dfs/internal/wire/blockpb"
	"dfs/wal"
)

func TestReleasedPeerSource(t *testing.T) {
	released := func(n *fakeNode) PeerSource { return struct{ PeerSource }{n} }
	withPeer(t, released, func(t *testing.T, n *fakeNode, cl *cluster.Cluster) {
		p, ctx, want := NewPeers(cl, func() string { return "" }), t.Context(), n.chunks[1]
		if list, _, err := p.FetchStacks(ctx, "a:1", nil, 2); err != nil || len(list) != 2 || list[1] != want.ChunkInfo {
			t.Errorf("stacks: %v, %v", list, err)
		}
		l, err := p.FetchLayer(ctx, "a:1", raftstore.LayerRequest{Chunk: want.ChunkID})
		if err != nil || !reflect.DeepEqual(l.Layer, blockstore.Layer{ChunkData: want}) {
			t.Errorf("a layer: %v, %v", l.ChunkInfo, err)
		}
		q := raftstore.VersionRequest{Block: wal.Addr{Block: 1}, Suspect: true}
		if b, err := p.FetchVersion(ctx, "a:1", q); err != nil || !b.Present {
			t.Errorf("a suspect block: present %v, %v", b.Present, err)
		}
		q.View = 5
		if _, err := p.FetchVersion(ctx, "a:1", q); !errors.Is(err, errors.KindNotSupported) {
			t.Errorf("a snapshot's block: %v", err)
		}
	})
}

func TestReleasedReplicaAndAdminNode(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode, _ *cluster.Cluster) {
		n.g.index = 5
		s, err := NewServer(ServerOptions{Node: "a", Replica: struct{ blockstore.Replica }{n}, Admin: struct{ AdminNode }{n}})
		if err != nil {
			t.Fatal(err)
		}
		if s.peer != nil || completeAdmin(nil) != nil {
			t.Error("a service is offered without its option")
		}
		b, ctx, span := &blockServer{s: s}, t.Context(), &blockpb.Span{Count: 1}
		if got, err := b.Presence(ctx, &blockpb.PresenceRequest{Span: span, MinIndex: 5}); err != nil || got.Index != 5 {
			t.Errorf("the live view: %v, %v", got, err)
		}
		for what, err := range map[string]error{
			"read":            second(b.read(ctx, &blockpb.ReadRequest{Spans: []*blockpb.Span{span}, View: 5})),
			"presence":        second(b.Presence(ctx, &blockpb.PresenceRequest{Span: span, View: 5})),
			"skip":            second(b.SkipAbsent(ctx, &blockpb.SkipAbsentRequest{View: 5})),
			"changes":         second(b.Changes(ctx, &blockpb.ChangesRequest{To: 5})),
			"read connection": second(b.readInto(ctx, readconn.Request{}, nil)),
		} {
			if !errors.Is(err, errors.KindNotImpl) {
				t.Errorf("%s: %v", what, err)
			}
		}
		admin := &adminServer{s: s, node: s.admin}
		if _, err := admin.AddNode(ctx, &blockpb.AddNodeRequest{Node: "b", Address: "b:1"}); err != nil || len(n.calls) != 1 {
			t.Errorf("adding a node: %v, %v", n.calls, err)
		}
		withSnapshots := struct {
			blockstore.Replica
			blockstore.SnapshotReplica
		}{n, n}
		if completeReplica(withSnapshots, "a").LocalAt(5) != n.LocalAt(5) {
			t.Error("the adapter hides a replica's snapshots")
		}
	})
}
