package blockrpc

import (
	"context"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
)

// damagedEverywhere asks each member once more. One that is silent or behind may have a good copy.
func damagedEverywhere[T any](ctx context.Context, c *caller, ask question[T]) bool {
	ctx, cancel := progress.WithTimeout(ctx, c.opts.AttemptTimeout)
	defer cancel()
	replicas := c.cluster.ByNearness()
	for _, replica := range replicas {
		if _, err := ask(ctx, replica.Conn, leaderWaitMillis); !errors.Is(err, errors.KindCorrupt) {
			return false
		}
	}
	return len(replicas) >= len(c.cluster.Members())
}
