package enrol

import (
	"context"

	"google.golang.org/grpc/metadata"
)

// keepKeyHeader is a header and no field, because RemoveNode's service knows nothing of keys.
const keepKeyHeader = "dfs-keep-key"

// WithKeepKey marks a RemoveNode call as the first half of a change of disks: the node comes back under the same id,
// so its keys stay enrolled.
func WithKeepKey(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, keepKeyHeader, "true")
}

// KeepsKey reports whether the call that ctx belongs to was made with WithKeepKey.
func KeepsKey(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, keepKeyHeader)) > 0
}
