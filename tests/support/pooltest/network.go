package pooltest

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/net/mux"
	"dfs/internal/vocab/membership"
	"dfs/internal/wire/poolpb"
	"dfs/node/storage"
	"dfs/pool"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	leaderAddress = "leader.test:1"
	socketBytes   = 16 << 10
)

// Network joins the nodes of a Cluster with the servers and clients of poolrpc, on connections in memory. So slots are
// cut, pulled and decoded by the product's own code.
type Network struct {
	cluster  *Cluster
	listener *bufconn.Listener
	leader   *grpc.Server
	members  *cluster.Cluster
	client   *poolrpc.Client
	writer   pool.Client

	mu      sync.Mutex
	servers map[string]*poolrpc.Server
	visible func(table.Copy) bool // to the reader of ReadFrom
}

// NewNetwork returns a network without nodes.
func NewNetwork(c *Cluster) (*Network, error) {
	n := &Network{cluster: c, listener: bufconn.Listen(socketBytes), servers: map[string]*poolrpc.Server{}}
	var err error
	if n.members, err = cluster.Dial([]string{leaderAddress}, cluster.Options{Dialer: n.dial}); err != nil {
		return nil, err
	}
	n.client = poolrpc.Dial(n.members, poolrpc.Options{})
	n.writer = n.client.Writer(1, [16]byte{})
	n.leader = grpc.NewServer(cluster.ServerOptions(nil)...)
	cluster.Register(n.leader, locator{network: n})
	poolpb.RegisterPoolServer(n.leader, locator{network: n})
	go func() { _ = n.leader.Serve(n.listener) }() // until Close
	return n, nil
}

// Close ends all connections. Close the nodes first.
func (n *Network) Close() {
	n.client.Close()
	for _, s := range n.servers {
		s.Close()
	}
	n.members.Close()
	n.leader.Stop()
}

// Connect returns the cluster for one node's storage.Options.
func (n *Network) Connect(node string) storage.Cluster {
	return connected{n.cluster, poolrpc.Dial(n.members, poolrpc.Options{LocalNode: node})}
}

// Serve lets the network and its cluster reach a node.
func (n *Network) Serve(node string, disks poolrpc.Disks) {
	n.cluster.Serve(node, disks)
	server := poolrpc.NewServer(n.dial)
	server.Handle(disks)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.servers[node] = server
}

func (n *Network) dial(ctx context.Context, address string) (net.Conn, error) {
	if address == leaderAddress {
		return n.listener.DialContext(ctx)
	}
	n.mu.Lock()
	server := n.servers[address]
	n.mu.Unlock()
	if server == nil {
		return nil, errors.New(errors.KindUnavailable, "node %s does not run", address)
	}
	listener := bufconn.Listen(socketBytes)
	go func() {
		conn, _ := listener.Accept()                                 // the listener stays open
		_, _ = io.CopyN(io.Discard, conn, int64(len(mux.PoolMagic))) // the server finds a closed connection too
		server.Serve(conn)
	}()
	return listener.Dial()
}

// Put writes slots of one segment as a writer does, to all copies that the table lists.
func (n *Network) Put(ctx context.Context, slots ...slot.Data) error {
	t, index := n.cluster.Table()
	s := t.Segment(slots[0].Segment)
	g := pool.Grant{Segment: s.ID, Count: s.Next, Index: index}
	for _, c := range s.Copies {
		d, _ := t.Disk(c.Disk)
		g.Copies = append(g.Copies, pool.Location{Disk: d.ID, Node: d.Node, Address: d.Node, Shard: c.Shard})
	}
	return n.writer.Put(ctx, g, slots)
}

// ReadFrom calls use with a new reader, which learns only of the visible copies. Calls must not overlap.
func (n *Network) ReadFrom(visible func(table.Copy) bool, use func(pool.Reader) error) error {
	n.mu.Lock()
	n.visible = visible
	n.mu.Unlock()
	reader := poolrpc.Dial(n.members, poolrpc.Options{})
	defer reader.Close()
	return use(reader)
}

// connected is a Cluster whose pulls use the network.
type connected struct {
	*Cluster
	client *poolrpc.Client
}

func (c connected) Pull(ctx context.Context, from []pool.Location, part slot.Part, slots slot.Set,
	each func(*poolrpc.Slot) error) (slot.Set, error) {
	return c.client.Pull(ctx, from, part, slots, each)
}

func (c connected) Close() { c.client.Close() }

// locator is the leader as readers see it. It replies even if the Cluster is silent.
type locator struct {
	poolpb.UnimplementedPoolServer
	network *Network
}

func (l locator) Info() cluster.Info {
	return cluster.Info{Node: "leader", ClusterID: l.network.cluster.Name,
		Leadership: membership.Leadership{Leader: "leader", Address: leaderAddress, Self: true, Term: 1}}
}

func (l locator) Locate(_ context.Context, q *poolpb.LocateRequest) (*poolpb.LocateResponse, error) {
	l.network.mu.Lock()
	visible := l.network.visible
	l.network.mu.Unlock()
	t, index := l.network.cluster.Table()
	reply := &poolpb.LocateResponse{Index: index, Disks: locations(t)}
	for _, id := range q.Segments {
		if s := t.Segment(slot.SegmentID(id)); s != nil {
			shown := *s
			shown.Copies = slices.DeleteFunc(slices.Clone(s.Copies), func(c table.Copy) bool { return !visible(c) })
			reply.Segments = append(reply.Segments, shown.AppendTo(nil))
		}
	}
	return reply, nil
}
