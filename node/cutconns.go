package node

import (
	"context"
	"net"

	"google.golang.org/grpc/credentials"
)

// connCutter are gRPC credentials that close all their connections when ctx ends. That cancels the calls on them.
type connCutter struct {
	credentials.TransportCredentials
	ctx context.Context
}

// ServerHandshake implements credentials.TransportCredentials.
func (c connCutter) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}
	release := context.AfterFunc(c.ctx, func() { _ = conn.Close() })
	return &cuttableConn{Conn: conn, release: release}, info, nil
}

type cuttableConn struct {
	net.Conn
	release func() bool
}

func (c *cuttableConn) Close() error {
	c.release()
	return c.Conn.Close()
}
