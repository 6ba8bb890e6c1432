package repo

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"dfs/backup/repo/format"
	"dfs/backup/target"
)

// callsAtOnce bounds concurrent listings and deletions.
const callsAtOnce = 4

// Inventory is what a repository holds, and what is known about its state. Files that dfs did not name are left out.
// An Inventory is not safe for concurrent use.
type Inventory struct {
	Sizes     map[format.Name]int64
	Temporary []string // unfinished objects of a holder of the lock
	Checks    format.Checks
	Manifest  format.Manifest // of revision 0 if none is stored

	repo    *Repository
	round   uint32 // of new findings
	changed bool   // Checks differs from what is stored

	savedManifest []byte // what both copies hold, if they agree
	probed        map[format.Name]bool
}

// Inventory lists the repository and reads its findings and marks. It lists the roots first, so that it has their
// objects even during a run.
func (r *Repository) Inventory(ctx context.Context) (*Inventory, error) {
	v, err := r.List(ctx, format.KindRoot)
	if err == nil {
		err = v.list(ctx, format.KindConfig, format.KindNote, format.KindChecks, format.KindIndex, format.KindPack)
	}
	if err == nil {
		err = v.probe(ctx, Config())
	}
	if err == nil {
		err = v.readChecks(ctx)
	}
	return v, err
}

// List returns an inventory of some kinds of object, without findings. The roots include those of the manifest.
func (r *Repository) List(ctx context.Context, kinds ...format.Kind) (*Inventory, error) {
	v := r.newInventory()
	if err := v.list(ctx, kinds...); err != nil || !slices.Contains(kinds, format.KindRoot) {
		return v, err
	}
	return v, v.findRoots(ctx)
}

func (r *Repository) newInventory() *Inventory {
	return &Inventory{Sizes: map[format.Name]int64{}, Checks: format.Checks{}, probed: map[format.Name]bool{},
		repo: r, round: 1}
}

func (v *Inventory) list(ctx context.Context, kinds ...format.Kind) (err error) {
	var dirs []string
	for _, k := range kinds {
		dirs = append(dirs, k.Dir())
	}
	for len(dirs) > 0 {
		if dirs, err = v.listDirs(ctx, dirs); err != nil {
			return err
		}
	}
	return v.repo.checkPresent(ctx)
}

func (v *Inventory) listDirs(ctx context.Context, dirs []string) (below []string, _ error) {
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(callsAtOnce)
	for _, dir := range dirs {
		g.Go(func() error {
			objects, err := v.repo.Target.List(ctx, dir)
			mu.Lock()
			defer mu.Unlock()
			for _, o := range objects {
				if !o.Dir {
					v.add(o)
				} else if dir == format.KindPack.Dir() && len(path.Base(o.Name)) == 1 {
					below = append(below, o.Name)
				}
			}
			return err
		})
	}
	err := g.Wait()
	return below, err
}

func (v *Inventory) add(o target.Object) {
	if n, ok := format.ParseName(o.Name); ok {
		v.Sizes[n] = o.Size
	} else if strings.HasSuffix(o.Name, target.TemporarySuffix) {
		final, _, _ := strings.Cut(o.Name, ".")
		if n, ok := format.ParseName(final); ok && needsLock(n) || final == fillerName {
			v.Temporary = append(v.Temporary, o.Name)
		}
	}
}

// needsLock reports whether only the holder of the lock writes an object.
func needsLock(n format.Name) bool {
	return n.Kind != format.KindChecks && n != format.MarkUndecodable.Of(n)
}

// Names returns the objects of a kind that have at least one copy, by ascending number.
func (v *Inventory) Names(k format.Kind) (names []format.Name) {
	for n := range v.Sizes {
		if n.Kind == k {
			names = append(names, n.Copy(false))
		}
	}
	slices.SortFunc(names, format.Name.Compare)
	return slices.Compact(names)
}

// Sound reports whether a copy exists without recorded damage, and has the given size unless that is 0.
func (v *Inventory) Sound(n format.Name, size int64) bool {
	damaged := v.Checks[n].Damaged || v.Marked(n, format.MarkUndecodable)
	return v.Sizes[n] > 0 && (size == 0 || v.Sizes[n] == size) && !damaged
}

// Usable reports whether an object has a sound copy.
func (v *Inventory) Usable(s format.Stored) bool {
	return v.Sound(s.Name, s.Size) || s.Twice && v.Sound(s.Name.Copy(true), s.Size)
}

// Lost returns the objects of a backup that have no sound copy, index parts first.
func (v *Inventory) Lost(root *format.Root) (lost []format.Name) {
	for s := range root.Objects() {
		if !v.Usable(s) {
			lost = append(lost, s.Name)
		}
	}
	return lost
}
