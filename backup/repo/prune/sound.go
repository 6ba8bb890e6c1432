package prune

import (
	"context"
	"slices"

	"dfs/backup"
	"dfs/backup/repo/format"
)

// keepLastSound adds the last sound backup of a series to kept. It returns that backup if it has to be whole, which is
// when an older one with the same verdict expires.
func (p *prune) keepLastSound(ctx context.Context, members []format.Member, kept map[format.Name]bool,
) (replacement []format.Name, _ error) {
	v := p.inventory
	var candidates []format.Name
	for _, b := range members {
		if !b.Incomplete && !slices.Contains(p.Forget, uint(b.Name.Number)) {
			candidates = append(candidates, b.Name)
		}
	}
	if !slices.ContainsFunc(candidates, func(n format.Name) bool { return !kept[n] }) {
		return nil, nil
	}
	for _, n := range slices.Backward(candidates) {
		if err := v.FindVerdict(ctx, n); err != nil {
			return nil, err
		}
		if v.Verdict(n) == backup.Passed {
			break
		}
	}
	last, found := backup.LastSound(candidates, v.Verdict)
	if !found {
		return nil, nil
	}
	if failed, found := backup.FirstFailed(candidates, v.Verdict); found {
		kept[failed] = true
	}
	if !kept[last] {
		kept[last] = true
		p.Noticef("backup %d stays, because no later one has passed fsck", last.Number)
	}
	replaces := func(n format.Name) bool { return !kept[n] && v.Verdict(n) == v.Verdict(last) }
	if slices.ContainsFunc(candidates, replaces) {
		replacement = []format.Name{last}
	}
	return replacement, nil
}

// unneededMarks returns the marks of objects that no kept backup needs. Without the lock it returns none, because a
// mark may be that of a concurrent run.
func (p *prune) unneededMarks(needed map[format.Name]bool) []format.Name {
	if p.unwritable {
		return nil
	}
	marks, live := p.inventory.Names(format.KindMark), map[format.ID]bool{}
	for _, n := range marks {
		live[n.ID] = false
	}
	for n := range needed {
		if _, marked := live[n.ID]; marked {
			live[n.ID] = true
		}
	}
	return slices.DeleteFunc(marks, func(n format.Name) bool { return live[n.ID] })
}
