package fileconn

import (
	"context"

	"google.golang.org/grpc/metadata"

	"dfs/internal/base/lockstate"
	"dfs/internal/base/version"
)

type nameKey struct{}

// WithName returns a context for DialWith. Operators then see the connection under that name instead of its address.
func WithName(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, nameKey{}, name)
}

// introduce adds the client's name and version to the context of an Attach call.
func (c *Conn) introduce(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, lockstate.ThinNameKey, c.name, lockstate.ThinVersionKey, version.Current())
}
