package blockrpc

import (
	"context"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/blockpb"
)

// sendStream is a node's end of a stream on which each Send gives err.
type sendStream[T any] struct {
	grpc.ServerStream
	err error
}

func (s sendStream[T]) Context() context.Context { return context.Background() }
func (s sendStream[T]) Send(*T) error            { return s.err }

// oddNode can list its chunks, but neither read nor scrub them.
type oddNode struct {
	*fakeNode
	stopped bool // the last scrub was told to
}

func (*oddNode) ServeLayer(context.Context, raftstore.LayerRequest) (raftstore.PeerLayer, error) {
	return raftstore.PeerLayer{}, odd()
}

func (n *oddNode) Scrub(ctx context.Context, progress func(raftstore.ScrubProgress)) (raftstore.ScrubProgress, error) {
	progress(raftstore.ScrubProgress{Chunks: 1})
	n.stopped = ctx.Err() != nil
	return raftstore.ScrubProgress{}, odd()
}

// TestAdminStreamsFail: the first cause is told, a scrub that nobody listens to is stopped, and the node is not left held.
func TestAdminStreamsFail(t *testing.T) {
	n := &oddNode{fakeNode: &fakeNode{chunks: make([]blockstore.ChunkData, 1)}}
	a := &adminServer{s: &Server{}, node: n}
	for kind, send := range map[errors.Kind]error{errors.KindIO: nil, errors.KindUnavailable: errors.Of(errors.KindUnavailable)} {
		if err := a.Scrub(nil, sendStream[blockpb.ScrubProgress]{err: send}); !errors.Is(err, kind) || n.stopped != (send != nil) {
			t.Errorf("a scrub whose Send gives %v: %v; stopped: %v", send, err, n.stopped)
		}
	}
	for peer, kind := range map[PeerSource]errors.Kind{nil: errors.KindNotSupported, oddPeer{}: errors.KindIO, n: errors.KindIO} {
		a.s.opts.Hashes = peer
		if err := a.ChunkHashes(&blockpb.ChunkHashesRequest{Hold: true}, sendStream[blockpb.ChunkHashesResponse]{}); !errors.Is(err, kind) || n.Held() {
			t.Errorf("hashes of %T: %v; held: %v", peer, err, n.Held())
		}
	}
}

// spoiledStream passes the next answer through the function that waits in spoil, if there is one.
type spoiledStream struct {
	grpc.ServerStream
	spoil chan func(*blockpb.WriteResponse) error
}

func (s spoiledStream) SendMsg(m any) error {
	select {
	case f := <-s.spoil:
		if err := f(m.(*blockpb.WriteResponse)); err != nil {
			return err
		}
	default:
	}
	return s.ServerStream.SendMsg(m)
}

// TestSpoiledAcknowledgements: after an answer that cannot be sent, and one out of turn, the record is sent again, and applied once.
func TestSpoiledAcknowledgements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spoil := make(chan func(*blockpb.WriteResponse) error, 2)
		spoil <- func(*blockpb.WriteResponse) error { return odd() }
		spoil <- func(out *blockpb.WriteResponse) error { out.Acks[0].Seq++; return nil }
		g, ses := newGroup(t, 1, grpc.ChainStreamInterceptor(func(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, h grpc.StreamHandler) error {
			return h(srv, spoiledStream{s, spoil})
		}))
		defer g.stop()
		c, end := g.client(ses, 1, ClientOptions{})
		defer end()
		var a acks
		a.submit(c, 1)
		a.wg.Wait()
		a.check(t, g, 1)
		if n := g.nodes[0].proposals(); n != 3 {
			t.Errorf("the record was sent %d times", n)
		}
	})
}

// TestNoStreamToTheLeader: a record is kept when the known leader has gone before a stream is opened, and the next leader gets it.
func TestNoStreamToTheLeader(t *testing.T) {
	withClient(t, 2, 1, func(t *testing.T, g *group, c *Client) {
		if _, err := c.Space(t.Context()); err != nil {
			t.Fatal(err)
		}
		g.nodes[0].srv.Stop()
		synctest.Wait()
		var a acks
		a.submit(c, 1)
		synctest.Wait()
		c.SetEpoch(g.lead(1, c.session))
		a.wg.Wait()
		a.check(t, g, 1)
	})
}
