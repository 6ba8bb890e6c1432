package chain

import (
	"cmp"
	"context"
	"os"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/archive"
)

// PruneOptions are the options of Prune.
type PruneOptions struct {
	Keep    int
	DryRun  bool
	Decoder *archive.Decoder // needs no key; see Verify
	flow.Reporter
}

// Prune keeps the newest o.Keep backups that restore completely, all later files, the last sound backup, and every
// backup that these need. It removes the others, unless o.DryRun is set, and returns them.
//
// Before it removes anything, it verifies the backups that it counts. Damage makes it keep older backups too, and
// gives KindCorrupt once the rest is done.
func Prune(ctx context.Context, dir string, o PruneOptions) (removed []*Entry, err error) {
	if o.Keep < 1 {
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
	if unneeded, err := l.unneeded(o.Keep); err != nil || len(unneeded) == 0 {
		return nil, err
	}
	damage := l.verifyNewest(ctx, o)
	if damage != nil && !errors.Is(damage, errors.KindCorrupt) {
		return nil, errors.New(errors.KindOf(damage), "nothing was removed: %w", damage)
	}
	unneeded, err := l.unneeded(o.Keep)
	if err != nil || o.DryRun {
		return unneeded, cmp.Or(err, damage)
	}
	for _, e := range unneeded { // newest first, so an interruption leaves no backup without its base
		if err := os.Remove(e.Path); err != nil {
			return removed, err
		}
		removed = append(removed, e)
		if err := removeMarks(e.Path); err != nil {
			return removed, err
		}
	}
	return removed, cmp.Or(durable.SyncDir(dir), damage)
}

// verifyNewest reads backups, newest first and each with its chain, until o.Keep of them have proved intact, and also
// the last sound one. It sets Err of those that have not, and then returns KindCorrupt.
// Any other error means that it has stopped early.
func (l *Listing) verifyNewest(ctx context.Context, o PruneOptions) (damage error) {
	verify := (*Entry).Verify
	if o.DryRun {
		verify = (*Entry).check
	}
	read := map[*Entry]bool{}
	for i, intact := len(l.Entries)-1, 0; ; i-- {
		e := l.lastSound() // changes whenever it proves damaged
		if i >= 0 && intact < o.Keep {
			e = l.Entries[i]
		} else if e == nil || read[e] {
			return damage
		}
		chain, _ := e.Chain() // empty if e is known to be unusable
		for _, link := range chain {
			if link.Base != nil {
				link.Err = cmp.Or(link.Err, link.chainErr())
			}
			if link.Err != nil || read[link] {
				continue
			}
			read[link] = true
			_, link.Err = verify(link, ctx, o.Decoder, o.Reporter)
			if ctx.Err() != nil || errors.Is(link.Err, errors.KindAccess) {
				return cmp.Or(ctx.Err(), link.Err)
			} else if link.Err != nil && damage == nil {
				damage = errors.New(errors.KindCorrupt, "%s is damaged, so it does not count and older backups stay; "+
					"dfs backup --full starts a new chain", link.Path)
			}
		}
		if e.Err != nil {
			o.Noticef("%v", e.Err)
		} else if !e.Incomplete {
			intact++
		}
	}
}

// candidates returns the backups that restore completely, and those that show since when the file system is damaged.
func (l *Listing) candidates() []*Entry {
	return slices.DeleteFunc(slices.Clone(l.Entries), func(e *Entry) bool {
		isUnusable := e.Err != nil || e.Incomplete
		return isUnusable && e.Verdict != backup.Failed
	})
}

func (e *Entry) verdict() backup.Verdict { return e.Verdict }

// lastSound is backup.LastSound among the candidates, or nil.
func (l *Listing) lastSound() *Entry {
	last, _ := backup.LastSound(l.candidates(), (*Entry).verdict)
	return last
}

// unneeded returns the backups to remove, newest first.
func (l *Listing) unneeded(keep int) (list []*Entry, err error) {
	firstFailed, _ := backup.FirstFailed(l.candidates(), (*Entry).verdict)
	needed := map[*Entry]bool{l.lastSound(): true, firstFailed: true}
	for _, e := range slices.Backward(l.Entries) {
		switch {
		case errors.Is(e.Err, errors.KindTooNew):
			return nil, e.Err // its base is unknown
		case keep > 0 && e.Err == nil && !e.Incomplete:
			keep--
		case keep == 0 && !needed[e]:
			list = append(list, e)
			continue
		}
		needed[e.Base] = true
	}
	return list, nil
}
