package changes

import (
	"context"
	stderrors "errors"
	"slices"
	"strings"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/feed"
)

const (
	// placeAge is how long a directory's place is trusted.
	placeAge = time.Minute
	// doubtfulAge replaces placeAge for what the store says within flushWait of a gap, when it may still lack a move.
	doubtfulAge = 100 * time.Millisecond
	// placesMax bounds each of the two generations of places.
	placesMax = 1 << 15
	// flushWait is how long after its notice a change may be missing in the store.
	flushWait = 5 * time.Second
	// depthMax ends a loop of parents, which places from different times can form.
	depthMax = 4096
)

var errLost = stderrors.New("a change was made in a directory whose path cannot be found")

// directories knows where directories were at the time of the current notice. The earlier notices say so, or the queued
// later ones. Any other directory has not moved, so the store has its place.
type directories struct {
	watch         Watch
	recent, older map[uint64]knownPlace
	arrived       time.Time // of the current notice
	lastGap       time.Time // its arrival
}

type knownPlace struct {
	feed.Place
	expires time.Time
}

// before makes n the current notice.
func (d *directories) before(n feed.Queued) {
	d.arrived = n.Since
	switch {
	case n.Kind == feed.Gap:
		clear(d.recent)
		d.older = nil
		d.lastGap = n.Since
	case n.IsDir() && n.Kind.ChangesName():
		d.remember(n.Ino, n.At, placeAge)
	}
}

func (d *directories) after(n feed.Notice) {
	if n.IsDir() && n.Kind == feed.Move {
		d.remember(n.Ino, n.To, placeAge)
	}
}

func (d *directories) remember(dir uint64, at feed.Place, age time.Duration) {
	if len(d.recent) >= placesMax {
		d.older = d.recent
		d.recent = map[uint64]knownPlace{}
	}
	d.recent[dir] = knownPlace{at, time.Now().Add(age)}
}

// way leads from the root to a directory.
type way struct {
	path string
	dirs []uint64 // with both ends
}

func (d *directories) wayTo(ctx context.Context, dir uint64) (way, error) {
	var names []string
	dirs := []uint64{dir}
	for dir != layout.RootIno {
		at, err := d.placeOf(ctx, dir)
		if err != nil {
			return way{}, err
		} else if len(names) == depthMax {
			return way{}, errLost
		}
		dir = at.Dir
		names = append(names, at.Name)
		dirs = append(dirs, dir)
	}
	slices.Reverse(names)
	return way{"/" + strings.Join(names, "/"), dirs}, nil
}

func (d *directories) placeOf(ctx context.Context, dir uint64) (feed.Place, error) {
	known, isRecent := d.recent[dir]
	if !isRecent {
		known = d.older[dir]
	}
	if dir == layout.RootIno || time.Now().Before(known.expires) {
		return known.Place, nil
	}
	age := placeAge
	if time.Since(d.lastGap) < flushWait {
		age = doubtfulAge
	}
	at, err := d.search(ctx, dir)
	if err == nil {
		d.remember(dir, at, age)
	}
	return at, err
}

// search waits for a directory that the store lacks: for the flush of its creation, or for the notice of its removal.
func (d *directories) search(ctx context.Context, dir uint64) (feed.Place, error) {
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: 200 * time.Millisecond}
	for {
		at, err := d.watch.Locate(ctx, dir)
		if former, hasLeft := d.watch.Notices.Leaves(dir); hasLeft {
			return former, nil
		}
		if !errors.Is(err, errors.KindNotExist) {
			return at, err
		}
		if time.Since(d.arrived) > flushWait {
			return at, errLost
		}
		if err := backoff.Wait(ctx); err != nil {
			return at, err
		}
	}
}
