package blockrpc

import (
	"context"

	"dfs/internal/vocab/chunkdiff"
)

// Diff is tested on a real node, in package diskuse.
func (*fakeReplica) Diff(context.Context, chunkdiff.Query) (chunkdiff.Page, error) {
	return chunkdiff.Page{}, chunkdiff.ErrNotImpl
}
