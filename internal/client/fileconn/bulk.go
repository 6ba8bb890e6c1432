package fileconn

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"dfs/internal/net/cluster"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/filepb"
)

// bulkBytes is the size above which a read or write takes the bulk connection. It crosses 256 kbit/s in half a second.
const bulkBytes = 16 << 10

// connect returns a connection to addr. The node counts its bulk calls for the Attach stream that has the same label.
func (c *Conn) connect(addr, label string, watch *cluster.RefusalWatch) (_ *cluster.Conn, err error) {
	route := new(bulkRoute)
	route.conn, err = cluster.NewConn(addr, cluster.ConnOptions{
		Link: &c.link, Dialer: watch.Dialer(c.link.Dialer(c.dial)), IsBulk: route.takes, GRPC: c.opt.dialOptions(),
		BulkGRPC: []grpc.DialOption{grpc.WithPerRPCCredentials(callMetadata{lockstate.ThinLabelKey: label})},
	})
	return route.conn, err
}

// bulkRoute decides which calls take the bulk connection. Only one node knows the client's handles. So no call does if
// that connection has reached another node, as through a load balancer, or none.
type bulkRoute struct {
	conn   *cluster.Conn
	isSame atomic.Pointer[bool] // nil until both nodes are known
}

func (r *bulkRoute) takes(ctx context.Context, _ string, request any) bool {
	if !carriesData(request) {
		return false
	}
	if r.conn.Bulk().GetState() != connectivity.Ready { // the next dial may reach another node
		r.isSame.Store(nil)
	}
	if known := r.isSame.Load(); known != nil {
		return *known
	}
	isSame, err := r.compareNodes(ctx)
	if err == nil {
		r.isSame.Store(&isSame)
	}
	return isSame
}

func (r *bulkRoute) compareNodes(ctx context.Context) (isSame bool, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A node tells a thin connection by the service of its first call. The method need not exist.
	greeting := "/" + filepb.Files_ServiceDesc.ServiceName + "/Greet"
	if _, err := r.conn.Bulk().NewStream(ctx, new(grpc.StreamDesc), greeting); err != nil {
		return false, err
	}
	bulk, err := cluster.Ask(ctx, r.conn.Bulk())
	if err != nil {
		return false, err
	}
	control, err := cluster.Ask(ctx, r.conn)
	return err == nil && bulk.Node == control.Node && bulk.ClusterID == control.ClusterID, err
}

func carriesData(request any) bool {
	switch r := request.(type) {
	case *filepb.ReadRequest:
		return r.GetLength() > bulkBytes
	case *filepb.WriteRequest:
		return len(r.GetData()) > bulkBytes
	case *filepb.CreateFileRequest:
		return len(r.GetData()) > bulkBytes
	}
	return false
}
