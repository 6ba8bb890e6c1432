// Package changes turns the feed's notices into the lines of dfs watch. A notice has a directory and a name, and a line has
// the path that this name had at the time of the change.
package changes

import (
	"context"
	stderrors "errors"
	"path"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

// Change is one line.
type Change struct {
	Kind   feed.Kind
	Type   uint32 // the S_IFMT bits of the mode
	Path   string
	To     string // of a move
	Reason string // of a gap
}

// Watch reports the changes in and below one directory, which it follows when that is moved.
type Watch struct {
	Notices *feed.Queue
	Top     uint64 // the directory's inode
	// Locate returns a directory's place in the store. Errors: KindNotExist.
	Locate func(ctx context.Context, dir uint64) (feed.Place, error)
	Report func(Change) error
}

var errTopRemoved = errors.New(errors.KindNotExist, "the watched directory was removed")

// Run returns when ctx ends, Report fails or the directory is removed.
func (w Watch) Run(ctx context.Context) error {
	dirs := &directories{watch: w, recent: map[uint64]knownPlace{}}
	for ctx.Err() == nil {
		n, ok := w.Notices.Pop()
		if !ok {
			select {
			case <-w.Notices.Filled():
			case <-ctx.Done():
			}
		} else if err := w.take(ctx, dirs, n); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (w Watch) take(ctx context.Context, dirs *directories, n feed.Queued) error {
	dirs.before(n)
	change, isInside, err := w.describe(ctx, dirs, n.Notice)
	dirs.after(n.Notice)
	if stderrors.Is(err, errLost) {
		err = w.Report(Change{Kind: feed.Gap, Reason: err.Error()})
	} else if err == nil && isInside {
		err = w.Report(change)
	}
	switch {
	case err != nil:
		return err
	case n.Victim == w.Top, n.Kind == feed.Delete && n.Ino == w.Top:
		return errTopRemoved
	case n.Kind == feed.Gap:
		if _, err = dirs.placeOf(ctx, w.Top); stderrors.Is(err, errLost) {
			return errTopRemoved
		}
	}
	return err
}

func (w Watch) describe(ctx context.Context, dirs *directories, n feed.Notice) (c Change, isInside bool, err error) {
	c = Change{Kind: n.Kind, Type: n.Type, Reason: n.Reason}
	if n.Kind == feed.Gap {
		return c, true, nil
	}
	if n.IsDir() && !n.Kind.ChangesName() {
		n.At = feed.Place{Dir: n.Ino}
	}
	from, err := dirs.wayTo(ctx, n.At.Dir)
	c.Path = path.Join(from.path, n.At.Name)
	isInside = n.Ino == w.Top || n.Victim == w.Top || slices.Contains(from.dirs, w.Top)
	if err != nil || n.Kind != feed.Move {
		return c, isInside, err
	}
	to, err := dirs.wayTo(ctx, n.To.Dir)
	c.To = path.Join(to.path, n.To.Name)
	isInside = isInside || slices.Contains(to.dirs, w.Top)
	if err != nil || isInside || !n.IsDir() {
		return c, isInside, err
	}
	top, err := dirs.wayTo(ctx, w.Top) // the move of an ancestor changes every later path
	return c, slices.Contains(top.dirs, n.Ino), err
}
