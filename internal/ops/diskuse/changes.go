package diskuse

import (
	"context"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/fsimage/logical"
	"dfs/internal/vocab/chunkdiff"
	"dfs/wal"
)

// listChanges calls visit for the store's own changes, and returns the changed map pages of each term. No ranges stand
// for the whole store. With ranges, a node that is too old gives KindNotImpl.
func listChanges(ctx context.Context, s logical.Store, terms []interval, ranges []chunkdiff.Range,
	visit func(chunkdiff.Change),
) (mapPages [][]wal.Addr, _ error) {
	q := chunkdiff.Query{Ranges: ranges}
	for _, t := range terms {
		q.Intervals = append(q.Intervals, chunkdiff.Interval{From: t.from, To: t.to})
	}
	mapPages = make([][]wal.Addr, len(terms))
	add := func(c chunkdiff.Change) {
		if s.Pool != nil && logical.IsMap(c.Span()) {
			mapPages[c.Interval] = slices.AppendSeq(mapPages[c.Interval], logical.PagesIn(c.Change))
		}
		visit(c)
	}
	for more := len(terms) > 0; more; more = q.After != nil {
		page, err := flow.Fetch(ctx, func(ctx context.Context) (chunkdiff.Page, error) { return listerOf(s).Diff(ctx, q) })
		if errors.Is(err, errors.KindNotImpl) && len(ranges) == 0 {
			return mapPages, listInTurn(ctx, s, q, add)
		} else if err != nil {
			return nil, err
		}
		for _, c := range page.Changes {
			add(c)
		}
		q.After = page.Next
	}
	return mapPages, nil
}
