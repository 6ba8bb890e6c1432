package diskuse

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/internal/base/flow"
	"dfs/wal"
)

// listChanges calls visit for the store's own changes, and returns the changed map pages of each term. No ranges stand
// for the whole store.
func listChanges(ctx context.Context, s logical.Store, terms []interval, ranges []blockstore.ChunkRange,
	visit func(blockstore.IntervalChange),
) (mapPages [][]wal.Addr, _ error) {
	q := blockstore.DiffQuery{Ranges: ranges}
	for _, t := range terms {
		q.Intervals = append(q.Intervals, blockstore.Interval{From: t.from, To: t.to})
	}
	mapPages = make([][]wal.Addr, len(terms))
	for more := len(terms) > 0; more; more = q.After != nil {
		page, err := flow.Fetch(ctx, func(ctx context.Context) (blockstore.DiffPage, error) { return s.Reader.Diff(ctx, q) })
		if err != nil {
			return nil, err
		}
		for _, c := range page.Changes {
			if s.Pool != nil && logical.IsMap(c.Span()) {
				mapPages[c.Interval] = slices.AppendSeq(mapPages[c.Interval], logical.PagesIn(c.Change))
			}
			visit(c)
		}
		q.After = page.Next
	}
	return mapPages, nil
}
