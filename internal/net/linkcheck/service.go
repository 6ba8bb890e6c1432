package linkcheck

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/wire/linkpb"
)

// roundEvery is the least time between the starts of two rounds of a node, however many callers ask. It is below
// connectWait, so whoever has waited for a silent link and asks again gets newer results.
const roundEvery = 2 * time.Second

// Register adds a node's side of the check to its server. peers lists the nodes to probe. Those on this machine are
// left out. The probes end with life.
func Register(life context.Context, r grpc.ServiceRegistrar, dial transport.DialFunc, peers func() []Peer) {
	linkpb.RegisterLinksServer(r, &service{peers: peers, probe: func(to Peer) Link { return Probe(life, dial, to) }})
}

type service struct {
	linkpb.UnimplementedLinksServer
	peers func() []Peer
	probe func(Peer) Link

	mu     sync.Mutex
	latest *round
}

// round is one probe of each peer.
type round struct {
	began time.Time
	done  chan struct{}
	links []*linkpb.Link // complete once done is closed
}

func (*service) Echo(_ context.Context, request *linkpb.Padding) (*linkpb.Padding, error) {
	if size := len(request.GetPadding()); size > paddingBytesMax {
		return nil, errors.New(errors.KindInvalid, "an echo of %d bytes is above the limit of %d",
			size, paddingBytesMax)
	}
	return &linkpb.Padding{Padding: request.GetPadding()}, nil
}

func (s *service) Check(ctx context.Context, _ *linkpb.CheckRequest) (*linkpb.CheckResponse, error) {
	r := s.currentRound()
	select {
	case <-r.done:
		return &linkpb.CheckResponse{Links: r.links}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *service) currentRound() *round {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest == nil || chans.Closed(s.latest.done) && time.Since(s.latest.began) >= roundEvery {
		s.latest = &round{began: time.Now(), done: make(chan struct{})}
		go s.run(s.latest)
	}
	return s.latest
}

func (s *service) run(r *round) {
	defer close(r.done)
	peers := slices.DeleteFunc(s.peers(), func(p Peer) bool { return cluster.SameHost(p.Address) })
	r.links = make([]*linkpb.Link, len(peers))
	var probes sync.WaitGroup
	for i, p := range peers {
		probes.Go(func() {
			l := s.probe(p)
			r.links[i] = &linkpb.Link{Node: p.Node, Address: p.Address, Storage: p.Storage, Outcome: string(l.Outcome),
				Interface: l.Interface, Mtu: uint32(l.MTU), PassingBytes: uint32(l.PassingBytes)}
		})
	}
	probes.Wait()
}

// askTimeMax bounds the question for a node's links.
const askTimeMax = ProbeTimeMax + time.Second

// Ask returns the links from the node behind conn. It returns none if the node does not reply.
func Ask(ctx context.Context, conn grpc.ClientConnInterface, node string) (links []Link) {
	ctx, cancel := context.WithTimeout(ctx, askTimeMax)
	defer cancel()
	reply, _ := linkpb.NewLinksClient(conn).Check(ctx, &linkpb.CheckRequest{})
	for _, l := range reply.GetLinks() {
		links = append(links, Link{From: node, To: Peer{Node: l.Node, Address: l.Address, Storage: l.Storage},
			Outcome: Outcome(l.Outcome), Interface: l.Interface, MTU: int(l.Mtu), PassingBytes: int(l.PassingBytes)})
	}
	return links
}

// AskStorage is Ask for a storage node, on a connection of its own.
func AskStorage(ctx context.Context, dial transport.DialFunc, node Peer) []Link {
	options := cluster.DialOptions(nil, transport.ForDisks(InSmallPackets(dial)))
	conn, err := grpc.NewClient(cluster.DialTarget(node.Address), options...)
	if err != nil {
		return nil
	}
	defer func() { _ = conn.Close() }()
	return Ask(ctx, conn, node.Node)
}
