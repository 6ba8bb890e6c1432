package fileconn

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"dfs/internal/vocab/away"
)

// OptionalKey is the metadata of a request that is not worth ending an absence. Such a request may fail with KindBusy.
const OptionalKey = "dfs-optional"

// optionalConn passes the mark of away.Optional on to the node.
type optionalConn struct{ grpc.ClientConnInterface }

// Invoke implements grpc.ClientConnInterface.
func (c optionalConn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	if away.IsOptional(ctx) {
		ctx = metadata.AppendToOutgoingContext(ctx, OptionalKey, "1")
	}
	return c.ClientConnInterface.Invoke(ctx, method, request, reply, options...)
}
