package backupset

import (
	"context"

	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/backup/repo/load"
	"dfs/backup/repo/verify"
	"dfs/internal/base/errors"
)

// Verify implements Set. It records the damage in the repository, for the next backup to repair.
func (r *Repository) Verify(ctx context.Context, o VerifyOptions) error {
	result, err := verify.Run(ctx, r.repo,
		verify.Options{Fraction: o.Fraction, Decoder: o.Decoder, Reporter: r.observer.Begin("verifying")})
	if err != nil {
		return err
	}
	if len(result.Backups) == 0 {
		return r.repo.NoBackups()
	}
	for _, n := range result.Damaged {
		o.Damaged(errors.New(errors.KindCorrupt, "%s is damaged or missing", n))
	}
	reader := load.NewReader(r.repo, o.Decoder)
	damaged := 0
	for _, b := range result.Backups {
		if b.Err != nil {
			damaged++
			o.Damaged(b.Err)
			continue
		}
		canDecode := o.Decoder.CanDecode(b.Header)
		if canDecode {
			if err := r.checkKey(ctx, reader, b.Name); err != nil {
				return err
			}
		}
		o.Intact(Verified{Number: int(b.Name.Number), Header: b.Header, Incomplete: b.Incomplete, Decoded: canDecode,
			Verdict: b.Verdict})
	}
	return r.verdict(result, damaged)
}

func (r *Repository) checkKey(ctx context.Context, reader *load.Reader, n format.Name) error {
	root, err := r.repo.Root(ctx, n)
	if err != nil {
		return err
	}
	return reader.CheckKey(ctx, root)
}

// verdict returns the error that ends a verification, or nil. damaged counts backups.
func (r *Repository) verdict(result verify.Result, damaged int) error {
	all := len(result.Backups)
	newest := result.Backups[all-1]
	switch {
	case newest.Incomplete:
		return repo.ErrIncomplete(newest.Name)
	case newest.Err != nil:
		return errors.New(errors.KindCorrupt, "%d of %d backups are damaged; this makes a whole one again: %s",
			damaged, all, r.Command("backup"))
	case damaged > 0:
		return errors.New(errors.KindCorrupt, "%d of %d backups are damaged. The newest is whole, "+
			"and dfs backup prune removes the others when they expire", damaged, all)
	case len(result.Damaged) > 0:
		return errors.New(errors.KindCorrupt, "nothing is lost, because each damaged object has an intact copy; "+
			"this repairs them: %s", r.Command("backup"))
	}
	return nil
}
