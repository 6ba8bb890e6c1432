package node

import (
	"io"
	"net"

	"google.golang.org/grpc/credentials"

	"dfs/internal/auth/access"
	"dfs/internal/net/readconn"
	"dfs/internal/net/transport"
	"dfs/internal/wire/blockpb"
)

// readConnDispatcher are gRPC credentials that hand read connections to their own server. The mux cannot do that,
// because it does not wait for the first bytes of a TLS client.
type readConnDispatcher struct {
	credentials.TransportCredentials
	reads *readconn.Server
}

// ServerHandshake implements credentials.TransportCredentials. gRPC has set a deadline on conn.
func (d readConnDispatcher) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	first := make([]byte, len(readconn.Magic))
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, err
	}
	if string(first) != readconn.Magic {
		return d.TransportCredentials.ServerHandshake(transport.Unread(conn, first))
	}
	if peer, ok := transport.PeerOf(conn); ok {
		if err := access.Check(peer.Identity, blockpb.BlockStore_Read_FullMethodName); err != nil {
			return nil, nil, err
		}
	}
	d.reads.Serve(conn)
	return nil, nil, credentials.ErrConnDispatched
}
