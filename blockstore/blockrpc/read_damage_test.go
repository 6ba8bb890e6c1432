package blockrpc

import (
	"context"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/damage"
	"dfs/internal/base/errors"
)

func TestDamageNeedsEveryMember(t *testing.T) {
	withClient(t, 3, 1, func(t *testing.T, g *group, c *Client) {
		wantRead := func(ctx context.Context, want errors.Kind) {
			t.Helper()
			ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
			defer cancel()
			if _, _, err := c.Read(ctx, []blockstore.ReadSpan{{VDisk: 1, Count: 1}}, 1); !errors.Is(err, want) {
				t.Errorf("got %v, want an error of kind %d", err, want)
			}
		}
		for _, n := range g.nodes {
			n.set(func(r *fakeReplica) { r.readError = errors.Of(errors.KindCorrupt) })
		}
		wantRead(t.Context(), errors.KindTimeout)
		wantRead(damage.Report(t.Context()), errors.KindCorrupt)
		g.nodes[2].set(func(r *fakeReplica) { r.readError = errors.Of(errors.KindUnavailable) })
		wantRead(damage.Report(t.Context()), errors.KindTimeout)
	})
}
