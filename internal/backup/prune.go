package backup

import (
	"os"
	"slices"

	"dfs/internal/durable"
	"dfs/internal/errors"
)

// Prune keeps the newest keep backups that can be restored, all later files, and every backup that these need. It
// removes the others, unless dryRun is set, and returns them.
func Prune(dir string, keep int, dryRun bool) (removed []*Entry, err error) {
	if keep < 1 {
		return nil, errors.New(errors.KindInvalid, "at least one backup must be kept")
	}
	lock, err := lockDirectory(dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	l, err := List(dir)
	if err != nil {
		return nil, err
	}
	if _, err := l.Find(""); err != nil {
		return nil, err
	}
	unneeded, err := l.unneeded(keep)
	if err != nil || dryRun {
		return unneeded, err
	}
	for _, e := range unneeded { // newest first, so an interruption leaves no backup without its base
		if err := os.Remove(e.Path); err != nil {
			return removed, err
		}
		removed = append(removed, e)
	}
	return removed, durable.SyncDir(dir)
}

// unneeded returns the backups to remove, newest first.
func (l *Listing) unneeded(keep int) (list []*Entry, err error) {
	needed := map[*Entry]bool{}
	for _, e := range slices.Backward(l.Entries) {
		switch {
		case errors.Is(e.Err, errors.KindTooNew):
			return nil, e.Err // its base is unknown
		case keep > 0 && e.Err == nil:
			keep--
		case keep == 0 && !needed[e]:
			list = append(list, e)
			continue
		}
		needed[e.Base] = true
	}
	return list, nil
}
