package backupset

import (
	"context"
	"fmt"

	"dfs/backup"
	"dfs/backup/chain"
	"dfs/internal/base/errors"
)

// Verify implements Set. A file or a pipe is read up to its first damage, which is then the error.
func (c Chain) Verify(ctx context.Context, o VerifyOptions) error {
	if IsDirectory(c.Path) {
		return c.verifyDirectory(ctx, o)
	}
	archives, done, err := c.openStream()
	if err != nil {
		return err
	}
	defer done()
	intact, err := chain.Verify(ctx, archives, o.Decoder, c.Observer.Begin("verifying"))
	reportIntact(c.Path, intact, backup.Unchecked, o)
	return err
}

func (c Chain) verifyDirectory(ctx context.Context, o VerifyOptions) error {
	listing, err := chain.List(c.Path)
	if err != nil {
		return err
	}
	newest, err := listing.Find("")
	if err != nil {
		return err
	}
	damaged := map[*chain.Entry]bool{}
	for _, e := range listing.Entries {
		var damage error
		switch {
		case e.Err != nil:
			damage = e.Err
		case damaged[e.Base]:
			damage = fmt.Errorf("%s needs %s, which cannot be restored", e.Path, e.Base.Path)
		default:
			var intact []chain.Verified
			intact, damage = e.Verify(ctx, o.Decoder, c.Observer.Begin("verifying"))
			reportIntact(e.Path, intact, e.Verdict, o)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if damage != nil {
			damaged[e] = true
			o.Damaged(damage)
		}
	}
	switch {
	case len(damaged) > 0:
		return errors.New(errors.KindCorrupt, "%d of %d backups cannot be restored", len(damaged), len(listing.Entries))
	case newest.Incomplete:
		return chain.ErrIncomplete(newest.Number)
	}
	return nil
}

// reportIntact reports the archives of one file or pipe.
func reportIntact(path string, intact []chain.Verified, verdict backup.Verdict, o VerifyOptions) {
	incomplete := path != Pipe && chain.IsMarked(path)
	for _, v := range intact {
		o.Intact(Verified{Path: path, Header: v.Header, Incomplete: incomplete, Decoded: v.Decoded, Verdict: verdict})
	}
}
