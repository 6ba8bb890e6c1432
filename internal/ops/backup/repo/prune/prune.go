// Package prune removes expired backups from a repository, and then the objects that no backup needs. It needs no key,
// and works on a full target. After a crash at any point, every backup that is still listed is whole.
package prune

import (
	"cmp"
	"context"

	"dfs/internal/base/errors"
	"dfs/internal/ops/backup/flow"
	"dfs/internal/ops/backup/repo"
	"dfs/internal/ops/backup/repo/format"
)

// Options of a prune.
type Options struct {
	Keep   Retention
	DryRun bool // take no lock, read no pack and change nothing
	flow.Reporter
}

// Result says what was removed, also after an error.
type Result struct {
	Removed []format.Name // roots, oldest first
	Kept    int
	Freed   uint64 // bytes
}

type prune struct {
	Options
	repo      *repo.Repository
	lock      *repo.Lock
	inventory *repo.Inventory
	result    Result
}

// Run prunes a repository:
//
//  1. Check that the newest backup is whole, and read back those of its objects that never were. Otherwise stop.
//  2. Delete the progress notes and the expired roots.
//  3. Read each kept root and its index. Stop if any of that fails.
//  4. Delete the index parts and packs that they do not name.
func Run(ctx context.Context, r *repo.Repository, o Options) (_ Result, err error) {
	if err := o.Keep.Validate(); err != nil {
		return Result{}, err
	}
	p := &prune{Options: o, repo: r}
	if !o.DryRun {
		if p.lock, err = r.Lock(ctx, repo.ForPrune); err != nil {
			return Result{}, err
		}
		defer p.lock.Unlock()
	}
	if p.inventory, err = r.Inventory(ctx); err != nil {
		return Result{}, err
	}
	if err = p.steps(ctx); !o.DryRun {
		if after := cmp.Or(p.inventory.SaveChecks(ctx), r.KeepBallast(ctx)); repo.MayBeFull(after) {
			o.Noticef("warning: there is still no room: %v", after)
		} else {
			err = cmp.Or(err, after)
		}
	}
	return p.result, err
}

func (p *prune) steps(ctx context.Context) error {
	v := p.inventory
	kept, expired := p.Keep.split(v.Names(format.KindRoot))
	if p.result.Kept = len(kept); len(kept) == 0 {
		return nil
	}
	if err := p.checkWhole(ctx, kept[len(kept)-1]); errors.Is(err, errors.KindCorrupt) {
		return errors.New(errors.KindCorrupt, "nothing is removed, because the newest backup is not whole: %w; "+
			"make a new one with %s", err, p.repo.Command("backup"))
	} else if err != nil {
		return err
	}
	if err := p.remove(ctx, append(v.Names(format.KindNote), expired...), v.Temporary); err != nil {
		return err
	}
	p.result.Removed = expired
	needed := map[format.Name]bool{repo.Config().Name: true}
	for _, n := range kept {
		if err := p.mark(ctx, n, needed); errors.Is(err, errors.KindCorrupt) {
			return errors.New(errors.KindCorrupt, "no pack is removed while backup %d is kept: %w. "+
				"To give that backup up, delete %s and %s", n.Number, err, n, n.Copy(true))
		} else if err != nil {
			return err
		}
	}
	var garbage []format.Name
	for _, n := range append(v.Names(format.KindIndex), v.Names(format.KindPack)...) {
		if !needed[n] {
			garbage = append(garbage, n)
		}
	}
	for n := range v.Checks {
		if !needed[n.Copy(false)] {
			v.Forget(n)
		}
	}
	return p.remove(ctx, garbage, nil)
}

func (p *prune) checkWhole(ctx context.Context, name format.Name) error {
	v := p.inventory
	root, err := p.repo.Root(ctx, name)
	if err != nil {
		return err
	}
	var unread []format.Name
	for s := range root.Objects() {
		for _, n := range s.Copies() {
			// The index is small, and a backup is worthless without it, so no earlier finding counts for it.
			if !p.DryRun && v.Sound(n, s.Size) && (v.Checks[n].Round == 0 || n.Kind == format.KindIndex) {
				unread = append(unread, n)
			}
		}
	}
	if _, err := v.ReadBack(ctx, unread, p.Reporter); err != nil {
		return err
	}
	return v.CheckWhole(name, root)
}

// mark adds what a backup needs. It takes the packs from the index as well as from the root's summary of it.
func (p *prune) mark(ctx context.Context, name format.Name, needed map[format.Name]bool) error {
	root, err := p.repo.Root(ctx, name)
	if err != nil {
		return err
	}
	needed[name] = true
	for _, pack := range root.Packs {
		needed[pack.Stored().Name] = true
	}
	var unread []format.Part
	for _, part := range root.Parts {
		if n := part.Stored().Name; !needed[n] {
			needed[n], unread = true, append(unread, part)
		}
	}
	return flow.Pipeline(ctx, flow.Each(unread), p.repo.Part, func(_ context.Context, entries []format.Entry) error {
		for _, e := range entries {
			needed[e.Frame.Stored().Name] = true
		}
		return nil
	})
}

// remove deletes every copy of some objects, and further paths.
func (p *prune) remove(ctx context.Context, names []format.Name, paths []string) error {
	var bytes int64
	for _, name := range names {
		for _, n := range []format.Name{name, name.Copy(true)} {
			if size, ok := p.inventory.Sizes[n]; ok {
				paths, bytes = append(paths, n.String()), bytes+size
			}
		}
	}
	if !p.DryRun {
		if err := p.lock.Delete(ctx, paths); err != nil {
			return err
		}
	}
	p.result.Freed += uint64(bytes)
	return nil
}
