package node

import (
	"cmp"
	"io"
	"net"

	"google.golang.org/grpc/credentials"

	"dfs/internal/auth/access"
	"dfs/internal/net/mux"
	"dfs/internal/net/readconn"
	"dfs/internal/net/transport"
	"dfs/internal/wire/blockpb"
	"dfs/pool/poolrpc"
)

// readConnDispatcher are gRPC credentials that hand read and pool connections to their own servers. The mux cannot
// do that, because it does not wait for the first bytes of a TLS client.
type readConnDispatcher struct {
	credentials.TransportCredentials
	reads *readconn.Server
	pool  *poolrpc.Server
}

// ServerHandshake implements credentials.TransportCredentials. gRPC has set a deadline on conn.
func (d readConnDispatcher) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	first := make([]byte, len(readconn.Magic))
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, err
	}
	peer, secure := transport.PeerOf(conn)
	var serve func(net.Conn)
	var refusal error
	switch string(first) {
	case readconn.Magic:
		serve = d.reads.Serve
		refusal = cmp.Or(access.Check(peer.Identity, blockpb.BlockStore_Read_FullMethodName),
			access.Check(peer.Identity, blockpb.BlockStore_Write_FullMethodName))
	case mux.PoolMagic:
		serve, refusal = d.pool.Serve, access.CheckPoolConn(peer.Identity)
	default:
		return d.TransportCredentials.ServerHandshake(transport.Unread(conn, first))
	}
	if secure && refusal != nil {
		return nil, nil, refusal
	}
	serve(conn)
	return nil, nil, credentials.ErrConnDispatched
}
