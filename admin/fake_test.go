package admin

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/checkpb"
	"dfs/internal/wire/poolpb"
)

// healthyReports returns the reports of a healthy cluster, by address. Node x is at "x:1", and the first node leads.
func healthyReports(ids ...blockstore.NodeID) map[string]*raftstore.Status {
	var members []raftstore.Member
	for _, id := range ids {
		members = append(members, raftstore.Member{ID: id, Address: string(id) + ":1", Incarnation: "disk-" + string(id), Voter: true})
	}
	reports := map[string]*raftstore.Status{}
	for _, m := range members {
		reports[m.Address] = &raftstore.Status{Node: m.ID, Cluster: "X", Incarnation: m.Incarnation, Address: m.Address, Role: "Follower",
			Ready: true, Leader: ids[0], Term: 2, Members: slices.Clone(members), AppliedIndex: 5000}
	}
	reports[members[0].Address].Role = "Leader"
	return reports
}

// joiner is the report of an empty node that waits to be added.
func joiner(id blockstore.NodeID, addr string) *raftstore.Status {
	return &raftstore.Status{Node: id, Cluster: "X", Incarnation: "new", Address: addr, Role: "Follower", Ready: true}
}

// fakeCluster serves a report at each address. Only its leader looks at an AddNode request.
type fakeCluster struct {
	mu      sync.Mutex
	reports map[string]*raftstore.Status
	// change replies to the leader's AddNode, Promote and RemoveNode; nil accepts them. It is called with mu held.
	change     func(call string) error
	changes    []string // accepted so far, such as "remove c"
	chunks     func(addr string) ([]*blockpb.ChunkHash, error)
	unrepaired uint64 // blocks that each scrub finds

	locked   []string           // addresses that refuse as a locked member does
	services func(*grpc.Server) // registers further services on each node; may be nil
}

func (f *fakeCluster) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// dial starts the nodes and returns a client that knows all their addresses.
func (f *fakeCluster) dial(t *testing.T) *Client {
	t.Helper()
	listeners := map[string]*bufconn.Listener{}
	var seeds []string
	for addr := range f.reports {
		l, server, node := bufconn.Listen(1<<16), grpc.NewServer(cluster.ServerOptions(nil)...), &fakeNode{f: f, addr: addr}
		cluster.Register(server, node)
		blockpb.RegisterAdminServer(server, node)
		checkpb.RegisterReplicaServer(server, equalStates{})
		if f.services != nil {
			f.services(server)
		}
		if _, hasPool := server.GetServiceInfo()[poolpb.PoolAdmin_ServiceDesc.ServiceName]; !hasPool {
			poolpb.RegisterPoolAdminServer(server, noPool{})
		}
		go func() { _ = server.Serve(l) }()
		t.Cleanup(server.Stop)
		listeners[addr], seeds = l, append(seeds, addr)
	}
	slices.Sort(seeds)
	client, err := Dial(t.Context(), seeds, Options{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		if slices.Contains(f.locked, addr) {
			return nil, errors.New(errors.KindUnavailable, "%w", transport.ErrLocked)
		}
		if l := listeners[addr]; l != nil {
			return l.DialContext(ctx)
		}
		return nil, errors.New(errors.KindUnavailable, "connection refused")
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// noPool is a leader whose pool has no nodes, and is not enabled.
type noPool struct {
	poolpb.UnimplementedPoolAdminServer
}

func (noPool) Status(context.Context, *poolpb.StatusRequest) (*poolpb.StatusResponse, error) {
	return &poolpb.StatusResponse{Report: []byte("{}")}, nil
}

// equalStates gives the state of each member the same hash.
type equalStates struct {
	checkpb.UnimplementedReplicaServer
}

func (equalStates) HashState(stream checkpb.Replica_HashStateServer) error {
	if err := stream.Send(&checkpb.StateHash{}); err != nil {
		return err
	}
	if _, err := stream.Recv(); err != nil {
		return err
	}
	return stream.Send(&checkpb.StateHash{Hash: []byte("same")})
}

type fakeNode struct {
	blockpb.UnimplementedAdminServer
	f    *fakeCluster
	addr string
}

func (n *fakeNode) report() (r raftstore.Status) {
	n.f.update(func() { r = *n.f.reports[n.addr] })
	return r
}

func (n *fakeNode) Info() cluster.Info {
	r := n.report()
	info := cluster.Info{Node: r.Node, ClusterID: r.Cluster, Leadership: blockstore.Leadership{Leader: r.Leader, Self: r.Role == "Leader", Term: r.Term}}
	for _, m := range r.Members {
		info.Members = append(info.Members, cluster.Member{Node: m.ID, Address: m.Address, Voter: m.Voter})
	}
	return info
}

func (n *fakeNode) Status(context.Context, *blockpb.StatusRequest) (*blockpb.StatusResponse, error) {
	b, err := json.Marshal(n.report())
	return &blockpb.StatusResponse{Json: b}, err
}

func (n *fakeNode) Members(context.Context, *blockpb.MembersRequest) (*blockpb.MembersResponse, error) {
	list := &blockpb.MembersResponse{}
	for _, m := range n.report().Members {
		list.Members = append(list.Members, &blockpb.AdminMember{Node: string(m.ID), Address: m.Address, Voter: m.Voter})
	}
	return list, nil
}

func (n *fakeNode) apply(call string) (err error) {
	if n.report().Role != "Leader" {
		return errors.Of(errors.KindNotLeader)
	}
	n.f.update(func() {
		if n.f.change != nil {
			err = n.f.change(call)
		}
		if err == nil {
			n.f.changes = append(n.f.changes, call)
		}
	})
	return err
}

func (n *fakeNode) AddNode(_ context.Context, in *blockpb.AddNodeRequest) (*blockpb.AddNodeResponse, error) {
	return &blockpb.AddNodeResponse{}, n.apply("add " + in.GetNode())
}

func (n *fakeNode) Promote(_ context.Context, in *blockpb.PromoteRequest) (*blockpb.PromoteResponse, error) {
	return &blockpb.PromoteResponse{}, n.apply("promote " + in.GetNode())
}

func (n *fakeNode) RemoveNode(_ context.Context, in *blockpb.RemoveNodeRequest) (*blockpb.RemoveNodeResponse, error) {
	return &blockpb.RemoveNodeResponse{}, n.apply("remove " + in.GetNode())
}

func (n *fakeNode) Scrub(_ *blockpb.ScrubRequest, stream grpc.ServerStreamingServer[blockpb.ScrubProgress]) error {
	n.f.update(func() { n.f.changes = append(n.f.changes, "scrub "+n.addr) })
	return stream.Send(&blockpb.ScrubProgress{Bad: 1 + n.f.unrepaired, Repaired: 1, Done: true})
}

func (n *fakeNode) ChunkHashes(_ *blockpb.ChunkHashesRequest, stream grpc.ServerStreamingServer[blockpb.ChunkHashesResponse]) error {
	chunks, err := n.f.chunks(n.addr)
	if err != nil {
		return err
	}
	return stream.Send(&blockpb.ChunkHashesResponse{Chunks: chunks})
}
