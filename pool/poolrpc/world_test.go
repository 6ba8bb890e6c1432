package poolrpc

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/net/mux"
	"dfs/internal/vocab/membership"
	"dfs/internal/wire/poolpb"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/expect"
)

const (
	testSegment   = 7
	leaderAddress = "leader.test:1"
	linkRate      = 25e6 // bytes a second
)

var testPart = slot.Part{Segment: testSegment}

// world is a leader and nodes with one disk each, on a simulated network. At first it has three whole copies.
type world struct {
	poolpb.UnimplementedPoolServer
	t           *testing.T
	leader      *bufconn.Listener
	packetBytes int // what each connection may have in a link's queue
	socketBytes int
	nodes       []*testNode

	mu     sync.Mutex // also guards the links and the nodes
	rate   float64
	links  map[string]*cable
	copies []pool.Location
	free   slot.Set
	failed []uint64 // in the last request for a grant

	downSeconds map[slot.DiskID]uint64
}

// link is one host's connection to the switch.
type cable struct {
	inFree, outFree time.Time
	received, sent  int
	dead            bool
}

type shapedConn struct {
	net.Conn
	w        *world
	from, to *cable
}

func later(a, b time.Time) time.Time { return a.Add(max(0, b.Sub(a))) }

func (c shapedConn) Write(p []byte) (int, error) {
	for packet := range slices.Chunk(p, c.w.packetBytes) {
		c.w.mu.Lock()
		takes := time.Duration(float64(len(packet)) / c.w.rate * float64(time.Second))
		start := later(time.Now(), c.from.outFree)
		c.from.outFree, c.to.inFree = start.Add(takes), later(time.Now(), c.to.inFree).Add(takes)
		c.from.sent, c.to.received = c.from.sent+len(packet), c.to.received+len(packet)
		arrival, dropped := later(c.from.outFree, c.to.inFree), c.from.dead || c.to.dead
		c.w.mu.Unlock()
		if time.Sleep(time.Until(arrival)); dropped {
			continue
		}
		if _, err := c.Conn.Write(packet); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func inWorld(t *testing.T, f func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, rate: linkRate, packetBytes: 16 << 10, socketBytes: 64 << 10, links: map[string]*cable{},
			leader: bufconn.Listen(4096)}
		leader := grpc.NewServer(cluster.ServerOptions(nil)...)
		cluster.Register(leader, w)
		poolpb.RegisterPoolServer(leader, w)
		go func() { _ = leader.Serve(w.leader) }()
		t.Cleanup(leader.Stop)
		w.newLayout(1, 2)
		f(t, w)
	})
}

// newLayout starts a node for each shard of a layout, which becomes the only one that the table lists.
func (w *world) newLayout(width, spare int) (nodes []*testNode) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.copies = nil
	for index := range width + spare {
		i := len(w.nodes)
		at := pool.Location{Disk: slot.DiskID(i + 1), Node: fmt.Sprint("n", i), Address: fmt.Sprintf("n%d.test:1", i),
			Shard: slot.ShardOf(width, index)}
		n := &testNode{w: w, Location: at, slots: map[int]*Slot{}}
		n.start()
		nodes = append(nodes, n)
		w.nodes, w.copies = append(w.nodes, n), append(w.copies, at)
	}
	return nodes
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) cable(host string) (l *cable) {
	w.locked(func() {
		if w.links[host] == nil {
			w.links[host] = &cable{}
		}
		l = w.links[host]
	})
	return l
}

// traffic returns the present state of a link.
func (w *world) traffic(host string) (state cable) {
	l := w.cable(host)
	w.locked(func() { state = *l })
	return state
}

func (w *world) dialer(host string) cluster.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		if address == leaderAddress {
			return w.leader.DialContext(ctx)
		}
		n := w.nodes[slices.IndexFunc(w.nodes, func(n *testNode) bool { return n.Address == address })]
		l, near, far := bufconn.Listen(n.w.socketBytes), w.cable(host), w.cable(n.Node)
		go func() {
			conn, _ := l.Accept()
			_, _ = io.CopyN(io.Discard, conn, int64(len(mux.PoolMagic)))
			n.server.Serve(shapedConn{conn, w, far, near})
		}()
		conn, err := l.Dial()
		return shapedConn{conn, w, near, far}, err
	}
}

// client returns a client on the given host, which may be a node.
func (w *world) client(host string) *Client {
	cl, err := cluster.Dial([]string{leaderAddress}, cluster.Options{Dialer: w.dialer(host)})
	must(w.t, err)
	_, _, err = cl.Leader(w.t.Context())
	must(w.t, err)
	c := Dial(cl, Options{LocalNode: host})
	w.t.Cleanup(cl.Close)
	w.t.Cleanup(c.Close)
	return c
}

func (w *world) writer(host string) (pool.Client, pool.Grant) {
	c := w.client(host).Writer(1, [16]byte{})
	g, err := c.Grant(w.t.Context(), 1, slot.PerSegment)
	must(w.t, err)
	return c, g
}

// store puts slots on all copies.
func (w *world) store(slots []slot.Data) []slot.Data {
	c, g := w.writer("loader")
	must(w.t, c.Put(w.t.Context(), g, slots))
	return slots
}

func (w *world) Info() cluster.Info {
	return cluster.Info{Node: "leader", ClusterID: "test",
		Leadership: membership.Leadership{Leader: "leader", Address: leaderAddress, Self: true, Term: 1}}
}

func (w *world) locations() (list []*poolpb.Location) {
	for _, at := range w.copies {
		list = append(list, &poolpb.Location{Disk: uint64(at.Disk), Node: at.Node, Address: at.Address,
			Shard: uint32(at.Shard.Code()), Down: at.Down, DownSeconds: w.downSeconds[at.Disk]})
	}
	return list
}

func (w *world) Grant(_ context.Context, q *poolpb.GrantRequest) (*poolpb.GrantResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed = q.GetFailedDisks(); len(w.failed) > 0 {
		return nil, errors.New(errors.KindBusy, "too few disks")
	}
	return &poolpb.GrantResponse{Segment: testSegment, Count: q.GetSlots(), Copies: w.locations()}, nil
}

func (w *world) Locate(context.Context, *poolpb.LocateRequest) (*poolpb.LocateResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := table.Segment{ID: testSegment, Slots: slot.PerSegment, Next: slot.PerSegment, Free: w.free}
	for _, at := range w.copies {
		s.Copies = append(s.Copies, table.Copy{Disk: at.Disk, Shard: at.Shard, Pending: at.Incomplete})
	}
	return &poolpb.LocateResponse{Segments: [][]byte{s.AppendTo(nil)}, Disks: w.locations()}, nil
}

// testNode is a server and its Disks.
type testNode struct {
	pool.Location
	w      *world
	server *Server

	slots                    map[int]*Slot
	synced, damaged          slot.Set
	rottenHeads              bool
	badSectors               slot.Mask
	erased                   slot.Mask // rows that are zeros, like the head
	syncs, reads, background int
	runs                     int
	inUse                    []*pagemem.Mapping
	fault                    func(ctx context.Context, method string) error
}

func (n *testNode) start() {
	n.server = NewServer(n.w.dialer(n.Node))
	n.server.Handle(n)
	n.w.t.Cleanup(n.server.Close)
}

func (n *testNode) setDead(dead bool) {
	l := n.w.cable(n.Node)
	n.w.locked(func() { l.dead = dead })
}

// delay makes a method take that long, and then return result.
func (n *testNode) delay(method string, d time.Duration, result error) {
	n.w.locked(func() {
		n.fault = func(ctx context.Context, called string) error {
			if called != method {
				return nil
			}
			if err := retry.Sleep(ctx, d); err != nil {
				return err
			}
			return result
		}
	})
}

func (n *testNode) do(ctx context.Context, method string, f func() error) (err error) {
	var fault func(context.Context, string) error
	if n.w.locked(func() { fault = n.fault }); fault != nil {
		err = fault(ctx, method)
	}
	if err == nil {
		n.w.locked(func() { err = f() })
	}
	return err
}

func (n *testNode) Copies(ctx context.Context, _ slot.Part, _ uint64) (copies []pool.Location, err error) {
	err = n.do(ctx, "Copies", func() error { copies = n.w.copies; return nil })
	return copies, err
}

func (n *testNode) Write(ctx context.Context, _ slot.DiskID, s *Slot) error {
	return n.do(ctx, "Write", func() error {
		n.slots[s.Slot] = &Slot{Head: s.Head, Buffer: bytes.Clone(s.Buffer)}
		return nil
	})
}

func (n *testNode) Sync(ctx context.Context, _ slot.DiskID, _ slot.Part, slots slot.Set) error {
	return n.do(ctx, "Sync", func() error { n.synced, n.syncs = n.synced.Union(slots), n.syncs+1; return nil })
}

func (n *testNode) Read(ctx context.Context, _ slot.DiskID, s *Slot, background bool) error {
	return n.do(ctx, "Read", func() error {
		if n.reads++; background {
			n.background++
		}
		stored := n.slots[s.Slot]
		if stored == nil {
			return errors.New(errors.KindNotExist, "no such slot")
		}
		if s.Mask&n.badSectors != 0 || n.rottenHeads {
			return errors.New(errors.KindCorrupt, "bad sector")
		}
		s.Owner, s.Mask, s.Sums = stored.Owner, s.Mask&stored.Mask, stored.Sums
		s.ParitySums = stored.ParitySums // for ReadRun
		copy(s.Buffer, stored.Buffer)
		return nil
	})
}

func (n *testNode) ReadRows(ctx context.Context, _ slot.DiskID, s *Slot, want slot.Mask, _ bool) (supply Supply, err error) {
	err = n.do(ctx, "Read", func() error {
		n.reads++
		stored := n.slots[s.Slot]
		if stored == nil || stored.Shard != s.Shard || n.erased != 0 && want&^n.erased == 0 {
			return errors.New(errors.KindNotExist, "no such slot")
		}
		supply = Supply{Rows: want & s.Shard.Rows(slot.Full) &^ n.badSectors, HasHead: !n.rottenHeads}
		if supply.HasHead {
			s.Head = stored.Head
			supply.Rows &= s.Rows()
		}
		copy(s.Buffer, stored.Buffer)
		return nil
	})
	return supply, err
}

func (n *testNode) Summary(ctx context.Context, _ slot.DiskID, _ slot.Part) (list []slot.Info, err error) {
	err = n.do(ctx, "Summary", func() error {
		for i := range n.synced.All() {
			list = append(list, n.slots[i].Info)
		}
		return nil
	})
	return list, err
}

func (n *testNode) Damaged(_ slot.DiskID, _ slot.Part, i int) {
	n.w.locked(func() { n.damaged = n.damaged.Union(slot.SetOf(i)) })
}

var must = expect.NoError

func wantKind(t *testing.T, err error, kind errors.Kind) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Fatalf("got %v, want an error of kind %d", err, kind)
	}
}

// pieces returns the slots [from, to). A block's content depends only on its place.
func pieces(from, to int, mask slot.Mask) (list []slot.Data) {
	for n := from; n < to; n++ {
		s := NewSlot()
		s.Info = slot.Info{Segment: testSegment, Slot: n, Ino: 5, Piece: uint64(n), Mask: mask}
		for _, block := range mask.All() {
			_, _ = rand.NewChaCha8([32]byte{byte(n), byte(block)}).Read(s.Row(block))
		}
		list = append(list, s.Data())
	}
	return list
}

// readBack reads into separate blocks, and compares.
func readBack(ctx context.Context, c pool.Reader, want []slot.Data) error {
	return readBackWith(ctx, c, want, pool.GetOptions{})
}

var sequential = pool.GetOptions{Pattern: pool.Sequential}

func readBackWith(ctx context.Context, c pool.Reader, want []slot.Data, opt pool.GetOptions) error {
	got := make([]slot.Data, len(want))
	for i, d := range want {
		got[i] = slot.Data{Info: d.Info, Blocks: slices.Collect(slices.Chunk(make([]byte, len(d.Blocks)*slot.BlockSize), slot.BlockSize))}
	}
	if err := c.Get(ctx, got, opt); err != nil {
		return err
	}
	if !slices.EqualFunc(got, want, sameData) {
		return errors.New(errors.KindIO, "Get returned wrong bytes")
	}
	return nil
}

func sameData(a, b slot.Data) bool {
	return a.Info == b.Info && slices.EqualFunc(a.Blocks, b.Blocks, bytes.Equal)
}

// linkShare returns the part of one link that so many slots have used since start.
func linkShare(slots int, start time.Time) float64 {
	return float64(slots*slot.PieceBytes) / time.Since(start).Seconds() / linkRate
}
