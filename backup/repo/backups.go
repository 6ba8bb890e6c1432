package repo

import (
	"context"
	stderrors "errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/leaveout"
)

// Backup summarizes a root.
type Backup struct {
	Name   format.Name
	Header archive.Header // zero if the root cannot be read
	Added  uint64         // bytes
	Err    error          // why the backup is not whole
	// Incomplete says that the backup lacks blocks that the cluster could not read.
	Incomplete bool
	Verdict    backup.Verdict
	LeftOut    leaveout.Totals
}

// ErrIncomplete returns the error for a backup that lacks blocks that the cluster could not read.
func ErrIncomplete(n format.Name) error {
	return errors.New(errors.KindCorrupt, "backup %d is incomplete: it has all but some data that the cluster could not "+
		"read. dfs fsck names the files: %s. Then back up again", n.Number, advice.ForDamagedFiles)
}

// Backups reads every root, oldest first.
func (v *Inventory) Backups(ctx context.Context) (list []Backup, _ error) {
	for _, n := range v.Names(format.KindRoot) {
		b, _, err := v.Backup(ctx, n)
		if err != nil {
			return nil, err
		}
		list = append(list, b)
	}
	return list, nil
}

// Backup reads one root. If no copy is intact, the root is nil and the summary says why.
func (v *Inventory) Backup(ctx context.Context, n format.Name) (Backup, *format.Root, error) {
	b := Backup{Name: n, Verdict: v.Verdict(n)}
	root, err := v.Root(ctx, n)
	if errors.Is(err, errors.KindCorrupt) {
		b.Err = errors.New(errors.KindCorrupt, "backup %d cannot be read: %w", n.Number, err)
		return b, nil, nil
	} else if err != nil {
		return b, nil, err
	}
	b.Header, b.Added, b.Err = root.Header, root.Added, v.CheckWhole(n, root)
	b.Incomplete = root.Incomplete()
	b.LeftOut = root.LeftOut.Totals()
	return b, root, nil
}

// CheckWhole gives KindCorrupt if an object of a backup has no sound copy.
func (v *Inventory) CheckWhole(n format.Name, root *format.Root) error {
	if lost := v.Lost(root); len(lost) > 0 {
		return errors.New(errors.KindCorrupt, "backup %d has lost %d of its objects, such as %s",
			n.Number, len(lost), lost[0])
	}
	return nil
}

// Choose is Find for a user who wants files back. It takes the newest backup only if no other series has got a backup
// since the start of its own. Otherwise two clusters have taken turns, and either may be a trial restore.
func (r *Repository) Choose(ctx context.Context, at string) (*format.Root, error) {
	if at != "" {
		return r.Find(ctx, at)
	}
	v, err := r.List(ctx, format.KindRoot)
	if err != nil {
		return nil, err
	}
	if err := v.Enrol(ctx); err != nil {
		return nil, err
	}
	rivals := v.Manifest.Interleaved()
	if len(rivals) < 2 {
		return r.Find(ctx, at)
	}
	var choices strings.Builder
	for _, series := range rivals {
		first, last := series[0].Name, series[len(series)-1].Name
		fmt.Fprintf(&choices, "\n  --at %d   of %s, the newest of the cluster whose backups begin with number %d of %s",
			last.Number, last.Time().Format(time.DateTime), first.Number, first.Time().Format(time.DateTime))
	}
	return nil, errors.New(errors.KindInvalid, "several clusters have backed up here in turn, so the newest backup may "+
		"be that of a trial restore, whose backups usually begin later. Choose one:%s", choices.String())
}

// Find returns the backup with a number or a snapshot's name, or the newest if at is empty.
func (r *Repository) Find(ctx context.Context, at string) (*format.Root, error) {
	v, err := r.List(ctx, format.KindRoot)
	if err != nil {
		return nil, err
	}
	names := v.Names(format.KindRoot)
	if len(names) == 0 {
		return nil, r.NoBackups()
	}
	number, _ := strconv.Atoi(at) // no backup has the number 0
	for _, n := range slices.Backward(names) {
		if at == "" || int(n.Number) == number {
			root, err := r.Root(ctx, n)
			if errors.Is(err, errors.KindCorrupt) {
				err = errors.New(errors.KindCorrupt, "%w; choose another backup with --at", err)
			}
			return root, err
		}
	}
	for _, n := range slices.Backward(names) {
		root, err := r.Root(ctx, n)
		if !errors.Is(err, errors.KindCorrupt) && (err != nil || root.Header.Name == at) {
			return root, err
		}
	}
	return nil, errors.New(errors.KindNotExist, "there is no backup %q; see %s", at, r.Command("backup ls"))
}

// ErrNoBackups is in the error of NoBackups.
var ErrNoBackups = stderrors.New("no finished backup")

// NoBackups returns the error for a repository without roots.
func (r *Repository) NoBackups() error {
	return errors.New(errors.KindNotExist, "%s has %w; make one with %s", r.Address, ErrNoBackups, r.Command("backup"))
}
