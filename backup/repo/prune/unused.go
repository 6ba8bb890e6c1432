package prune

import (
	"context"
	"slices"

	"dfs/backup/repo"
	"dfs/backup/repo/format"
)

// Unused deletes the progress notes, and then the index parts and packs that no backup needs. It returns their bytes.
// The caller holds the lock, and has taken and enrolled the inventory under it.
//
// No backup goes, so only points 1 and 4 of the proof apply. Without point 1, Unused deletes nothing.
func Unused(ctx context.Context, r *repo.Repository, lock *repo.Lock, v *repo.Inventory) (freed uint64, _ error) {
	if v.Manifest.Coverage != format.Exhaustive {
		return 0, nil
	}
	p := &prune{repo: r, lock: lock, inventory: v}
	needed := map[format.Name]bool{}
	for _, b := range v.Manifest.Members {
		if err := p.mark(ctx, b.Name, needed); err != nil {
			return 0, err
		}
	}
	garbage, err := p.candidates(ctx, nil)
	if err != nil {
		return 0, err
	}
	if err := p.remove(ctx, slices.Concat(v.Manifest.Removed, v.Names(format.KindNote)), nil); err != nil {
		return 0, err
	}
	err = p.remove(ctx, slices.DeleteFunc(garbage, func(n format.Name) bool { return needed[n] }), nil)
	return p.result.Freed, err
}
