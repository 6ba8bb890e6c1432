package prune

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
)

// Options of a prune.
type Options struct {
	Keep       Retention // with Forget or Leftovers it may be zero, and then keeps all
	Series     string    // the only series to which Keep applies; empty: each
	Forget     []uint    // the numbers of backups that the user gives up
	Leftovers  bool      // the user confirms that every backup is listed
	NoReadBack bool      // a pack counts as whole if it has its size
	DryRun     bool      // take no lock, read no pack and change nothing
	flow.Reporter
}

// Validate refuses options that keep nothing or ask for nothing.
func (o Options) Validate() error {
	if explicit := len(o.Forget) > 0 || o.Leftovers; explicit && o.Keep == (Retention{}) {
		return nil
	}
	return o.Keep.Validate()
}

// words returns the command that has these options, without its target. Series has no flag.
func (o Options) words() string {
	words := []string{"backup prune"}
	for _, flag := range []struct {
		name  string
		count int
	}{
		{"keep", o.Keep.Last}, {"keep-daily", o.Keep.Daily}, {"keep-weekly", o.Keep.Weekly},
		{"keep-monthly", o.Keep.Monthly}, {"keep-yearly", o.Keep.Yearly},
	} {
		if flag.count > 0 {
			words = append(words, fmt.Sprintf("--%s %d", flag.name, flag.count))
		}
	}
	var numbers []string
	for _, number := range o.Forget {
		numbers = append(numbers, fmt.Sprint(number))
	}
	if len(numbers) > 0 {
		words = append(words, "--forget "+strings.Join(numbers, ","))
	}
	if o.NoReadBack {
		words = append(words, "--no-read-back")
	}
	if o.Leftovers {
		words = append(words, "--leftovers")
	}
	return strings.Join(words, " ")
}

// Result says what was removed, also after an error.
type Result struct {
	Removed []format.Name // roots, oldest first
	Kept    int
	Freed   uint64 // bytes
	Doubt   string // why the retention was not applied, with the remedy
}

type prune struct {
	Options
	repo       *repo.Repository
	unwritable bool       // the target takes no write
	lock       *repo.Lock // nil if it does not, and in a dry run
	inventory  *repo.Inventory
	result     Result
}

// Run prunes a repository:
//
//  1. Establish the proof, or stop.
//  2. Mark the expired backups as removed in the manifest.
//  3. Delete their roots, and the progress notes.
//  4. Delete the index parts and packs that no kept backup names, and then the marks of all that is gone.
func Run(ctx context.Context, r *repo.Repository, o Options) (Result, error) {
	if err := o.Validate(); err != nil {
		return Result{}, err
	}
	result, full := (&prune{Options: o, repo: r}).run(ctx)
	// Forget may name the backup on which a concurrent run builds, so it needs the lock.
	if !errors.Is(full, errors.KindNoSpace) || len(result.Removed) > 0 || len(o.Forget) > 0 {
		return result, full
	}
	result, err := (&prune{Options: o, repo: r, unwritable: true}).run(ctx)
	if inVain := len(result.Removed) == 0 && result.Freed == 0; err != nil || inVain {
		return result, cmp.Or(err, full)
	}
	rest, err := (&prune{Options: o, repo: r}).run(ctx)
	result.Freed += rest.Freed
	if errors.Is(err, errors.KindNoSpace) {
		o.Noticef("warning: there is still no room, so the removed backups show as damaged until the next prune: %v", err)
		return result, nil
	}
	return result, err
}

func (p *prune) run(ctx context.Context) (_ Result, err error) {
	if !p.DryRun && !p.unwritable {
		if p.lock, err = p.repo.Lock(ctx, repo.ForPrune); err != nil {
			return Result{}, err
		}
		defer p.lock.Unlock()
	}
	if p.inventory, err = p.repo.Inventory(ctx); err != nil {
		return Result{}, err
	}
	err = p.steps(ctx)
	if p.lock != nil {
		if after := cmp.Or(p.inventory.SaveChecks(ctx), p.repo.KeepFiller(ctx)); repo.MayBeFull(after) {
			p.Noticef("warning: there is still no room: %v", after)
		} else {
			err = cmp.Or(err, after)
		}
	}
	return p.result, err
}

func (p *prune) steps(ctx context.Context) error {
	v := p.inventory
	if err := v.Enrol(ctx); err != nil || len(v.Manifest.Members)+len(p.Forget) == 0 {
		return err
	}
	if p.Leftovers {
		v.Manifest.Coverage = format.Exhaustive
	}
	c, err := p.choose(ctx)
	if err != nil {
		return err
	}
	if v.Manifest.Coverage != format.Exhaustive {
		return p.askForConfirmation(ctx)
	}
	p.result.Kept = len(c.kept)
	needed, err := p.prove(ctx, c)
	if err != nil {
		return err
	}
	garbage, err := p.candidates(ctx, slices.Concat(v.Manifest.Removed, c.expired))
	if err != nil {
		return err
	}
	garbage = slices.DeleteFunc(garbage, func(n format.Name) bool { return needed[n] })
	if p.unwritable { // after an interruption, only the roots could show which objects may go
		if err := p.remove(ctx, garbage, nil); err != nil {
			return err
		}
		garbage = nil
	}
	v.Manifest.Members = slices.DeleteFunc(v.Manifest.Members, func(b format.Member) bool { return !needed[b.Name] })
	if err := p.removeRoots(ctx, c.expired); err != nil {
		return err
	}
	p.result.Removed = c.expired
	for n := range v.Checks {
		if !needed[n.Copy(false)] {
			v.Forget(n)
		}
	}
	if err := p.remove(ctx, garbage, nil); err != nil {
		return err
	}
	return p.remove(ctx, p.unneededMarks(needed), nil)
}

func (p *prune) removeRoots(ctx context.Context, expired []format.Name) error {
	v := p.inventory
	if err := p.remove(ctx, v.Manifest.Removed, nil); err != nil { // the last prune may not have finished
		return err
	}
	v.Manifest.Removed = expired
	if p.lock != nil {
		if err := v.SaveManifest(ctx, p.lock); err != nil {
			return err
		}
	}
	if p.unwritable {
		return p.remove(ctx, expired, nil)
	}
	return p.remove(ctx, append(v.Names(format.KindNote), expired...), v.Temporary)
}

// remove deletes every copy of some objects, and further paths. A root must not outlast its packs, so its copies are
// deleted whether or not they are listed.
func (p *prune) remove(ctx context.Context, names []format.Name, paths []string) error {
	var bytes int64
	for _, name := range names {
		for _, n := range []format.Name{name, name.Copy(true)} {
			if size, listed := p.inventory.Sizes[n]; listed || n.Kind == format.KindRoot {
				paths = append(paths, n.String())
				bytes += size
			}
		}
	}
	var err error
	switch {
	case p.DryRun:
	case p.unwritable:
		err = p.repo.Delete(ctx, paths)
	default:
		err = p.lock.Delete(ctx, paths)
	}
	if err == nil {
		p.result.Freed += uint64(bytes)
	}
	return err
}
