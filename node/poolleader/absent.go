package poolleader

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/space"
	"dfs/internal/vocab/away"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/healing"
	"dfs/pool/placement"
	"dfs/pool/table"
)

// An absent session answers no recall, and only its fence ends its grants. This file has the two needs that are worth
// that. Rebalancing and conversions wait.

// fenceForHealing fences the absent sessions whose grants keep a segment from healing, or from leaving a disk.
func (t *term) fenceForHealing(ctx context.Context, plan healing.Plan) {
	writers := t.holders(func(g table.Grant) bool { return plan.Recall[g.Segment] && plan.Urgent[g.Segment] })
	if len(writers) == 0 {
		return
	}
	choose := func(absent []uint64) []uint64 { return among(absent, writers) }
	if _, err := t.Sessions.FenceAbsent(ctx, away.Need{Of: "pool slots that must heal", Choose: choose}); err != nil {
		t.Log.Debug("could not end the grants of absent sessions; will retry", "error", err)
	}
}

// fenceForGrant fences the absent sessions that hold the last slots, and reports whether there were any. As long as the
// store takes the data instead, no write fails for lack of a grant.
func (t *term) fenceForGrant(ctx context.Context, in *poolpb.GrantRequest) (bool, error) {
	var store space.Store
	t.Replica.View(func(s *blockstore.State, _ uint64) {
		store = space.Store{Capacity: s.Capacity(), Used: s.Space().UsedBlocks}
	})
	if store.LargeFileRoom() >= space.WriteBlocksMax {
		return false, nil
	}
	choose := func(absent []uint64) (fenced []uint64) {
		absent = among(absent, t.holders(func(table.Grant) bool { return true }))
		if len(absent) == 0 {
			return nil
		}
		t.view(func(tab *table.Table, index uint64) {
			fenced = away.Fewest(absent, func(staying []uint64) bool {
				after := tab.Clone()
				for _, writer := range absent {
					if !slices.Contains(staying, writer) {
						after.EndWriter(index, writer)
					}
				}
				request, err := t.reports.request(after, in)
				_, isPlaced := placement.Choose(request)
				return err == nil && isPlaced
			})
		})
		return fenced
	}
	return t.Sessions.FenceAbsent(ctx, away.Need{Of: "pool slots", Choose: choose})
}

// releaseOrphansIfFull frees the unlinked files of fenced sessions if neither the pool nor the store takes a large write.
func (t *term) releaseOrphansIfFull(ctx context.Context) {
	now := t.clusterSpace()
	store := space.Store{Capacity: now.StoreCapacity, Used: now.StoreUsed}
	isPoolFull := now.Enabled && (!now.Writable || now.Available < space.WriteBlocksMax)
	if t.Orphans != nil && isPoolFull && store.LargeFileRoom() < space.WriteBlocksMax {
		t.Orphans.Release(ctx)
	}
}

// among returns the absent writers that are in a list, in their order.
func among(absent []uint64, list []blockstore.WriterID) []uint64 {
	return slices.DeleteFunc(slices.Clone(absent), func(writer uint64) bool {
		return !slices.Contains(list, blockstore.WriterID(writer))
	})
}
