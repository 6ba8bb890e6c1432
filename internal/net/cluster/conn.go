package cluster

import (
	"context"
	stderrors "errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/keepalive"

	"dfs/internal/base/progress"
	"dfs/internal/net/link"
	"dfs/internal/net/transport"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/clusterpb"
	"dfs/internal/wire/lockpb"
)

// neverPing keeps gRPC from pinging.
const neverPing = 100 * 365 * 24 * time.Hour

// Conn is a client's gRPC connection to one node. It has two sockets, so that keep-alives, lock messages and
// other small calls never wait behind file data. Callers use the control connection, which diverts their bulk calls.
//
// The bulk connection has no pings, because they would wait behind the data too. Its unary calls report their progress
// (package progress).
//
// The two connections fail together. Otherwise a mount whose large packets are lost would keep its lease, and take
// locks that it cannot give back.
type Conn struct {
	*grpc.ClientConn // the control connection

	opt                       ConnOptions
	bulk                      *grpc.ClientConn
	bulkSocket, controlSocket atomic.Pointer[net.Conn] // the latest
	partner                   atomic.Pointer[net.Conn] // the controlSocket when bulkSocket was opened
	backlog                   backlog
	bulkDials, controlDials   *redialer
}

// ConnOptions of NewConn.
type ConnOptions struct {
	Link   *link.Link
	Dialer Dialer // from Link.Dialer
	// IsBulk chooses the bulk calls. A stream has no request.
	IsBulk func(ctx context.Context, method string, request any) bool
	// OpensEarly opens the bulk connection with the control connection, and not with its first call.
	OpensEarly bool
	// GRPC adds to DialOptions, and BulkGRPC adds to that for the bulk connection.
	GRPC, BulkGRPC []grpc.DialOption

	onReachable func() // is called when a dial reaches a node that was unreachable; may be nil
}

// NewConn connects to nothing yet.
func NewConn(addr string, opt ConnOptions) (_ *Conn, err error) {
	c := &Conn{opt: opt, bulkDials: newRedialer(), controlDials: newRedialer()}
	c.bulkSocket.Store(new(net.Conn))
	common := slices.Concat(DialOptions(nil, nil), []grpc.DialOption{withoutBackoff()}, opt.GRPC)
	c.bulk, err = grpc.NewClient(DialTarget(addr), slices.Concat(common, opt.BulkGRPC, []grpc.DialOption{
		grpc.WithContextDialer(c.dialBulk),
		grpc.WithIdleTimeout(0),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: neverPing, Timeout: pingWait}),
	})...)
	if err != nil {
		return nil, err
	}
	c.ClientConn, err = grpc.NewClient(DialTarget(addr), append(common, grpc.WithContextDialer(c.dialControl),
		grpc.WithChainUnaryInterceptor(c.divertCall), grpc.WithChainStreamInterceptor(c.divertStream))...)
	if err != nil {
		return nil, stderrors.Join(err, c.bulk.Close())
	}
	return c, nil
}

// Bulk returns the bulk connection, to find out where it leads. A name or a proxy may stand for several nodes.
func (c *Conn) Bulk() *grpc.ClientConn { return c.bulk }

// Close closes both connections.
func (c *Conn) Close() error { return stderrors.Join(c.ClientConn.Close(), c.bulk.Close()) }

// dialControl also closes the bulk connection, unless that has just heard from the node. What has broken the one, such as
// a new address, has probably broken the other.
func (c *Conn) dialControl(ctx context.Context, addr string) (net.Conn, error) {
	if err := c.controlDials.wait(ctx, c.ClientConn, 0); err != nil {
		return nil, err
	}
	bulk := *c.bulkSocket.Load()
	if state, open := transport.TCPStateOf(bulk); open && min(state.SinceAcked, state.SinceReceived) >= connectWait {
		_ = bulk.Close()
	}
	conn, err := dialOver(ctx, c.opt.Link, c.opt.Dialer, addr)
	isBack := c.controlDials.note(err)
	if isBack && c.opt.onReachable != nil {
		c.opt.onReachable()
	}
	if err != nil {
		return nil, err
	}
	c.controlSocket.Store(&conn)
	transport.AvoidBBR(conn)
	transport.RetransmitSteadily(conn)
	c.bulkDials.wake()
	if c.opt.OpensEarly {
		c.bulk.Connect()
	}
	return conn, nil
}

func (c *Conn) dialBulk(ctx context.Context, addr string) (net.Conn, error) {
	if survivor := c.partner.Swap(nil); survivor != nil {
		_ = (*survivor).Close()
	}
	var pauseMin time.Duration
	if c.controlDials.isUnreachable() {
		pauseMin = unreachableWait
	}
	if err := c.bulkDials.wait(ctx, c.bulk, pauseMin); err != nil {
		return nil, err
	}
	conn, err := dialOver(ctx, c.opt.Link, c.opt.Dialer, addr)
	c.bulkDials.note(err)
	if err == nil {
		transport.LimitUnsent(conn)
		c.bulkSocket.Store(&conn)
		c.partner.Store(c.controlSocket.Load())
	}
	return conn, err
}

func (c *Conn) divertCall(ctx context.Context, method string, request, reply any, control *grpc.ClientConn,
	invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if method == clusterpb.Cluster_Info_FullMethodName {
		return c.timeInfo(func(more ...grpc.CallOption) error {
			return invoke(ctx, method, request, reply, control, append(more, opts...)...)
		})
	}
	if !c.opt.IsBulk(ctx, method, request) {
		return invoke(ctx, method, request, reply, control, opts...)
	}
	defer c.follow(ctx)()
	return invoke(ctx, method, request, reply, c.bulk, opts...)
}

// follow reports the progress of a call on the bulk connection.
func (c *Conn) follow(ctx context.Context) (stop func()) {
	transfer, began := c.opt.Link.Begin(), time.Now()
	return progress.Follow(ctx, func() bool {
		isConnecting := c.bulk.GetState() != connectivity.Ready
		return (isConnecting || c.backlog.exists(c.askBulk, began)) && transfer.Moving(*c.bulkSocket.Load())
	})
}

// askBulk sends a small question over the bulk connection. It closes that connection if nothing crosses it meanwhile,
// although the node replies on the other.
func (c *Conn) askBulk() {
	socket, transfer := *c.bulkSocket.Load(), c.opt.Link.Begin()
	before, overTCP := transport.TCPStateOf(socket)
	if !overTCP {
		return
	}
	isAlive := func(wait time.Duration) bool { return repliesWithin(c.bulk, wait) || transfer.Moving(socket) }
	if isAlive(backlogAskWait) || !repliesWithin(c.ClientConn, connectWait) {
		return
	}
	// The node may have just woken up, so the bulk connection gets a last chance.
	if isAlive(connectWait + c.opt.Link.Slack()) {
		return
	}
	if after, open := transport.TCPStateOf(socket); open && after.Received == before.Received {
		_ = socket.Close()
	}
}

func repliesWithin(conn grpc.ClientConnInterface, wait time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	_, err := Ask(ctx, conn)
	return err == nil
}

func (c *Conn) divertStream(ctx context.Context, desc *grpc.StreamDesc, over *grpc.ClientConn, method string,
	open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	if c.opt.IsBulk(ctx, method, nil) {
		over = c.bulk
	}
	return open(ctx, desc, over, method, opts...)
}

// isBulkCall chooses the bulk calls of a Cluster.
func isBulkCall(_ context.Context, method string, _ any) bool {
	switch method {
	case blockpb.BlockStore_Write_FullMethodName, blockpb.BlockStore_Read_FullMethodName,
		blockpb.ChunkMap_Diff_FullMethodName,
		blockpb.BlockStore_Changes_FullMethodName, blockpb.Peer_FetchChunks_FullMethodName,
		blockpb.Peer_FetchChunk_FullMethodName, blockpb.Peer_FetchBlock_FullMethodName,
		blockpb.Peer_FetchSuspect_FullMethodName, lockpb.Feed_Subscribe_FullMethodName:
		return true
	}
	return false
}
