package backupset

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

// List implements Set.
func (r *Repository) List(ctx context.Context) (Listing, error) {
	inventory, err := r.repo.Inventory(ctx)
	if err != nil {
		return Listing{}, err
	}
	roots, err := inventory.Backups(ctx)
	if err != nil {
		return Listing{}, err
	}
	listing := Listing{Explain: func(ctx context.Context) error { return r.explain(ctx, inventory) }}
	for _, root := range roots {
		listing.Backups = append(listing.Backups, r.describe(root))
	}
	return listing, nil
}

func (r *Repository) describe(root repo.Backup) Backup {
	b := Backup{Number: int(root.Name.Number), Path: r.pathOf(root.Name), Bytes: int64(root.Added),
		Header: root.Header, Taken: root.Name.Time(), Verdict: root.Verdict, LeftOut: root.LeftOut}
	switch {
	case root.Err != nil:
		b.State, b.Err = Damaged, root.Err
	case root.Incomplete:
		b.State, b.Err = Incomplete, repo.ErrIncomplete(root.Name)
	}
	return b
}

func (r *Repository) explain(ctx context.Context, inventory *repo.Inventory) error {
	var size int64
	for _, n := range inventory.Sizes {
		size += n
	}
	r.observer.Notice("the repository takes " + parse.SizeText(uint64(size)))
	if len(inventory.Names(format.KindNote)) > 0 {
		r.observer.Notice("a backup is unfinished; the next run continues it")
	}
	return r.explainSeries(ctx, inventory)
}

// explainSeries says which backups belong together, if there are those of several file systems.
func (r *Repository) explainSeries(ctx context.Context, inventory *repo.Inventory) error {
	if err := inventory.Enrol(ctx); err != nil {
		return err
	}
	series := inventory.Manifest.Series()
	delete(series, "")
	if len(series) < 2 {
		return nil
	}
	r.observer.Notice("the repository holds several file systems; retention applies to each alone, " +
		"and --at chooses a backup:")
	for _, cluster := range slices.Sorted(maps.Keys(series)) {
		var numbers []string
		for _, b := range series[cluster] {
			numbers = append(numbers, fmt.Sprint(b.Name.Number))
		}
		r.observer.Notice("  cluster " + escape.Name(cluster) + ": " + strings.Join(numbers, ","))
	}
	return nil
}
