package diskuse

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/base/compat"
	"dfs/internal/fsimage/logical"
	"dfs/internal/vocab/chunkdiff"
)

// listerOf adapts the released SnapshotReader interface.
func listerOf(s logical.Store) chunkdiff.Lister {
	return compat.Or[chunkdiff.Lister](s.Reader, noLister{})
}

type noLister struct{}

func (noLister) Diff(context.Context, chunkdiff.Query) (chunkdiff.Page, error) {
	return chunkdiff.Page{}, chunkdiff.ErrNotImpl
}

// listInTurn lists the rest of the whole store on nodes that lack Diff. They walk their map once for each interval.
func listInTurn(ctx context.Context, s logical.Store, q chunkdiff.Query, visit func(chunkdiff.Change)) error {
	for i, t := range q.Intervals {
		if err := s.StoredChanges(ctx, t.From, t.To, q.After, func(c blockstore.Change) error {
			visit(chunkdiff.Change{Change: c, Interval: i})
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}
