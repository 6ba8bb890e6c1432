package fileconn

import (
	"google.golang.org/grpc"

	"dfs/internal/base/lockstate"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
)

// bulkBytes is the size above which a read or write takes the bulk connection. It crosses 256 kbit/s in half a second.
const bulkBytes = 16 << 10

// connect returns a connection to addr. The node counts its bulk calls for the Attach stream that has the same label.
func (c *Conn) connect(addr, label string, watch *cluster.RefusalWatch) (*cluster.Conn, error) {
	return cluster.NewConn(addr, cluster.ConnOptions{
		Link: &c.link, Dialer: watch.Dialer(c.link.Dialer(c.dial)), IsBulk: carriesData, GRPC: c.opt.dialOptions(),
		BulkGRPC: []grpc.DialOption{grpc.WithPerRPCCredentials(callMetadata{lockstate.ThinLabelKey: label})},
	})
}

func carriesData(_ string, request any) bool {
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
