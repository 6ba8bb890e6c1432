package node

import (
	"context"
	"net"

	"google.golang.org/grpc/credentials"

	"dfs/internal/auth/access"
	"dfs/internal/base/errors"
	"dfs/internal/net/transport"
)

// passThrough are the gRPC credentials of a server whose connections have finished TLS below the mux.
// They add no encryption. They make the verified peer known to access.Caller.
type passThrough struct{}

var _ credentials.TransportCredentials = passThrough{}

func (passThrough) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	peer, ok := transport.PeerOf(conn)
	if !ok {
		return nil, nil, errors.New(errors.KindPermission, "the connection from %s has no verified peer", conn.RemoteAddr())
	}
	return conn, access.AuthInfo(peer), nil
}

func (passThrough) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New(errors.KindInvalid, "these credentials are for servers; a client uses transport.Dialer")
}

func (passThrough) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (p passThrough) Clone() credentials.TransportCredentials { return p }

func (passThrough) OverrideServerName(string) error { return nil }
