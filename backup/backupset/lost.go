package backupset

import (
	"context"
	"fmt"

	"dfs/backup/archive"
	"dfs/backup/chain"
	"dfs/backup/lost"
	"dfs/backup/repo/load"
	"dfs/internal/base/errors"
)

// ForLostFiles implements Set.
func (c Chain) ForLostFiles(_ context.Context, d *archive.Decoder) (backups []lost.Backup, _ error) {
	listing, err := chain.List(c.Path)
	if err != nil {
		return nil, err
	}
	if _, err := listing.Find(""); err != nil {
		return nil, err
	}
	for _, e := range listing.Entries {
		links, err := e.Chain()
		if err != nil {
			c.Observer.Notice(fmt.Sprintf("warning: backup %d is left out: %v", e.Number, err))
			continue
		}
		open := func(context.Context) (lost.Blocks, error) {
			image, done, err := chain.OpenImage(links, d)
			return lost.Blocks{Image: image, Outline: image, Close: done}, err
		}
		backups = append(backups, lost.Backup{Number: e.Number, Header: e.Header, Open: open,
			IsFlawed: e.Damaged || e.Incomplete, HidesLosses: e.Incomplete})
	}
	if len(backups) == 0 {
		return nil, errors.New(errors.KindCorrupt, "no backup in %s can be read", c.Path)
	}
	return backups, nil
}

// ForLostFiles implements Set.
func (r *Repository) ForLostFiles(ctx context.Context, d *archive.Decoder) ([]lost.Backup, error) {
	inventory, err := r.repo.Inventory(ctx)
	if err != nil {
		return nil, err
	}
	roots, err := inventory.Backups(ctx)
	if err != nil {
		return nil, err
	}
	if len(roots) == 0 {
		return nil, r.repo.NoBackups()
	}
	var backups []lost.Backup
	reader := load.NewReader(r.repo, d)
	for _, b := range roots {
		if b.Header == (archive.Header{}) {
			r.observer.Notice(fmt.Sprintf("warning: %v", b.Err))
			continue
		}
		open := func(ctx context.Context) (lost.Blocks, error) {
			root, err := r.repo.Root(ctx, b.Name)
			return lost.Blocks{Image: reader.ExactImage(root), Outline: reader.Outline(root), Close: func() {}}, err
		}
		backups = append(backups, lost.Backup{Number: int(b.Name.Number), Header: b.Header, Open: open,
			IsFlawed: b.Err != nil || b.Incomplete || b.LeftOut.Files > 0})
	}
	if len(backups) == 0 {
		return nil, errors.New(errors.KindCorrupt, "no backup in %s can be read", r.repo.Address)
	}
	return backups, nil
}
