package blockrpc

import (
	"context"

	"dfs/blockstore"
)

// Diff is tested on a real node, in package diskuse.
func (*fakeReplica) Diff(context.Context, blockstore.DiffQuery) (blockstore.DiffPage, error) {
	return blockstore.DiffPage{}, nil
}
