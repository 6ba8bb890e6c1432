package prune

import (
	"context"
	"slices"
	"sync"

	"dfs/backup"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
)

// choice divides the backups. Each list ascends.
type choice struct {
	kept, expired []format.Name
	replacements  []format.Name // the kept backups that must be whole
}

// choose applies point 2 of the proof.
func (p *prune) choose(ctx context.Context) (c choice, _ error) {
	m := p.inventory.Manifest
	for _, number := range p.Forget {
		if !slices.ContainsFunc(m.Members, func(b format.Member) bool { return uint(b.Name.Number) == number }) {
			return c, errors.New(errors.KindNotExist, "there is no backup %d; see %s", number, p.repo.Command("backup ls"))
		}
	}
	for series, members := range m.Series() {
		kept := p.keptOf(series, members)
		p.keepOverlaps(series, members, kept)
		lastSound, err := p.keepLastSound(ctx, members, kept)
		if err != nil {
			return c, err
		}
		var newest, newestComplete []format.Name
		for _, b := range members {
			if !kept[b.Name] {
				c.expired = append(c.expired, b.Name)
				continue
			}
			c.kept = append(c.kept, b.Name)
			newest = []format.Name{b.Name}
			if !b.Incomplete {
				newestComplete = newest
			}
		}
		if len(kept) < len(members) {
			c.replacements = slices.Concat(c.replacements, newest, newestComplete, lastSound)
		}
	}
	if len(c.kept) == 0 {
		return c, errors.New(errors.KindInvalid, "at least one backup must stay")
	}
	slices.SortFunc(c.kept, format.Name.Compare)
	slices.SortFunc(c.expired, format.Name.Compare)
	c.replacements = append(c.replacements, c.kept[len(c.kept)-1])
	slices.SortFunc(c.replacements, format.Name.Compare)
	c.replacements = slices.Compact(c.replacements)
	return c, nil
}

// keptOf applies the retention to a series, and again to its complete backups, and to those of them that have not
// failed fsck. So no backup displaces a better one.
func (p *prune) keptOf(series string, members []format.Member) map[format.Name]bool {
	foreign := series == "" || p.Series != "" && p.Series != series
	kept := map[format.Name]bool{}
	var all, complete, unfailed []format.Name
	for _, b := range members {
		if p.forgets(b) {
			continue
		}
		if foreign || p.Keep == (Retention{}) {
			kept[b.Name] = true
		}
		all = append(all, b.Name)
		if !b.Incomplete {
			complete = append(complete, b.Name)
		}
		if !b.Incomplete && p.inventory.Verdict(b.Name) != backup.Failed {
			unfailed = append(unfailed, b.Name)
		}
	}
	for _, names := range [][]format.Name{all, complete, unfailed} {
		selected, _ := p.Keep.split(names)
		for _, n := range selected {
			kept[n] = true
		}
	}
	return kept
}

// keepOverlaps adds the last backup that precedes the newest of each other series. It shows Manifest.Interleaved that
// two clusters have taken turns. Without it, a trial restore that outlives the original would pass for its successor.
func (p *prune) keepOverlaps(series string, members []format.Member, kept map[format.Name]bool) {
	for other, rivals := range p.inventory.Manifest.Series() {
		rivals = slices.DeleteFunc(rivals, p.forgets)
		if other == series || other == "" || len(rivals) == 0 {
			continue
		}
		for _, b := range slices.Backward(members) {
			if b.Name.Compare(rivals[len(rivals)-1].Name) < 0 && !p.forgets(b) {
				kept[b.Name] = true
				break
			}
		}
	}
}

func (p *prune) forgets(b format.Member) bool { return slices.Contains(p.Forget, uint(b.Name.Number)) }

// prove establishes points 3 and 4, and returns the objects that must stay. An index part joins them only
// together with the packs of its entries, so this prune need not download it again.
func (p *prune) prove(ctx context.Context, c choice) (map[format.Name]bool, error) {
	needed := map[format.Name]bool{repo.Config().Name: true}
	for _, n := range slices.Backward(c.replacements) {
		err := p.checkWhole(ctx, n, needed)
		if errors.Is(err, errors.KindCorrupt) && n == c.kept[len(c.kept)-1] {
			return nil, errors.New(errors.KindCorrupt, "nothing is removed, because the newest backup is not whole: %w; "+
				"make a new one with %s", err, p.repo.Command("backup"))
		} else if err != nil {
			return nil, p.blockedBy(n, err)
		}
	}
	for _, n := range c.kept {
		if err := p.mark(ctx, n, needed); err != nil {
			return nil, p.blockedBy(n, err)
		}
	}
	return needed, nil
}

func (p *prune) blockedBy(n format.Name, err error) error {
	if !errors.Is(err, errors.KindCorrupt) {
		return err
	}
	giveUp := Options{Forget: append(slices.Clone(p.Forget), uint(n.Number)), Leftovers: p.Leftovers}
	return errors.New(errors.KindCorrupt, "nothing is removed while backup %d is kept: %w. Check the target's disk. "+
		"To give that backup up: %s", n.Number, err, p.repo.Command(giveUp.words()))
}

// candidates returns the index parts and packs that may go unless a kept backup needs them.
func (p *prune) candidates(ctx context.Context, expired []format.Name) ([]format.Name, error) {
	listed := append(p.inventory.Names(format.KindIndex), p.inventory.Names(format.KindPack)...)
	if !p.unwritable {
		return listed, nil
	}
	named := map[format.Name]bool{}
	for _, n := range expired {
		root, err := p.repo.Root(ctx, n)
		if errors.Is(err, errors.KindCorrupt) {
			continue
		} else if err != nil {
			return nil, err
		}
		for s := range root.Objects() {
			named[s.Name] = true
		}
	}
	return slices.DeleteFunc(listed, func(n format.Name) bool { return !named[n] }), nil
}

// checkWhole reads a kept backup back, and adds the index parts that it has read to needed.
func (p *prune) checkWhole(ctx context.Context, name format.Name, needed map[format.Name]bool) error {
	v := p.inventory
	root, err := v.Root(ctx, name)
	if err != nil {
		return err
	}
	var unread []format.Name
	for s := range root.Objects() {
		for _, n := range s.Copies() {
			// The index is small, and a backup is worthless without it, so only this prune's findings count for it.
			unreadPart := n.Kind == format.KindIndex && !needed[s.Name]
			due := unreadPart || v.Checks[n].Round == 0 && !p.NoReadBack
			if due && !p.DryRun && v.Sound(n, s.Size) {
				unread = append(unread, n)
			}
		}
	}
	if _, err := v.ReadBack(ctx, unread, partMarker(root, needed), p.Reporter); err != nil {
		return err
	}
	return v.CheckWhole(name, root)
}

// partMarker returns a function for ReadBack that adds a root's index parts and their packs to needed.
func partMarker(root *format.Root, needed map[format.Name]bool) func(format.Name, []byte) {
	parts := map[format.Name]format.Part{}
	for _, part := range root.Parts {
		parts[part.Stored().Name] = part
	}
	var mu sync.Mutex
	return func(n format.Name, b []byte) {
		part, isFirstCopy := parts[n]
		if !isFirstCopy {
			return
		}
		entries, err := format.DecodePart(part, b)
		if err != nil {
			return // mark reads the part again, and reports it
		}
		mu.Lock()
		defer mu.Unlock()
		needed[n] = true
		markPacks(entries, needed)
	}
}

func markPacks(entries []format.Entry, needed map[format.Name]bool) {
	for _, e := range entries {
		needed[e.Frame.Stored().Name] = true
	}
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
			needed[n] = true
			unread = append(unread, part)
		}
	}
	return flow.Pipeline(ctx, flow.Each(unread), p.repo.Part, func(_ context.Context, entries []format.Entry) error {
		markPacks(entries, needed)
		return nil
	})
}
