package snapview

import (
	"cmp"
	"context"
	"syscall"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/withheld"
)

// filteredDir is an open directory of a snapshot, as a reader sees it.
type filteredDir struct {
	*reader
	handle fs.Handle
	ino    fs.Ino
}

// read lists the placeholder in place of the first entry that is withheld. So it needs no state between two calls, which
// may have different handles or nodes.
func (d filteredDir) read(ctx context.Context, cookie uint64, yield func(fs.DirEntry) bool) error {
	isPlaced := false
	return d.each(ctx, cookie, func(e fs.DirEntry, isWithheld bool) (more bool, err error) {
		if !isWithheld {
			return yield(e), nil
		}
		if !isPlaced {
			isPlaced, err = d.withholdsUpTo(ctx, cookie)
		}
		if isPlaced || err != nil {
			return true, err
		}
		isPlaced = true
		name, err := d.freeName(ctx)
		return err == nil && yield(fs.DirEntry{Name: name, Ino: withheld.Ino, Type: syscall.S_IFREG, Cookie: e.Cookie}), err
	})
}

// each visits all entries after a cookie, with their attributes.
func (d filteredDir) each(ctx context.Context, cookie uint64, visit func(e fs.DirEntry, isWithheld bool) (bool, error)) error {
	isClosed, err := d.isClosed(ctx, d.ino)
	if err != nil {
		return err
	}
	var failure error
	err = d.old.ReadDir(ctx, d.handle, cookie, true, func(e fs.DirEntry) (more bool) {
		refusal := d.checkListed(ctx, d.ino, isClosed, e)
		if failure = unlessRefused(refusal); failure == nil {
			more, failure = visit(e, refusal != nil)
		}
		return more && failure == nil
	})
	return cmp.Or(failure, err)
}

// withholdsUpTo reports whether an earlier call, which has ended at the cookie, has met a withheld entry.
func (d filteredDir) withholdsUpTo(ctx context.Context, cookie uint64) (found bool, _ error) {
	err := d.each(ctx, 0, func(e fs.DirEntry, isWithheld bool) (bool, error) {
		found = isWithheld && e.Cookie <= cookie
		return !found && e.Cookie < cookie, nil
	})
	return found, err
}

func (d filteredDir) freeName(ctx context.Context) (string, error) {
	for name := withheld.Name; ; name += withheld.Filler {
		if _, err := d.old.Find(ctx, d.ino, name); errors.Is(err, errors.KindNotExist) {
			return name, nil
		} else if err != nil {
			return "", err
		}
	}
}
